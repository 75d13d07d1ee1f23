// SPDX-License-Identifier: Apache-2.0
// Decodes the ranks' quantized messages into their mean on the CPU, one tensor at a time. The
// parameter `Code` is a quantizer, such as Qsgd.
#pragma once

#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/mean_writer.hpp"
#include "kernels/primitives/host/sign_means_simd.hpp"
#include "kernels/primitives/host/simd.hpp"
#include "kernels/primitives/host/tiles.hpp"

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace mergewise::MERGEWISE_ISA {

/// All ranks' messages.
struct Messages {
  const std::byte* first;
  std::uint64_t stride;
  std::uint64_t scales_at;
  std::uint32_t ranks;

  [[nodiscard]] const std::byte* codes(std::uint32_t rank) const { return first + rank * stride; }
  [[nodiscard]] const std::byte* scales(std::uint32_t rank) const {
    return codes(rank) + scales_at;
  }
};

/// Decodes a few elements at a time, so that the sums stay in registers and only the means are
/// stored.
template <typename Code>
class Decoder {
 public:
  explicit Decoder(const Messages& messages) : messages_(messages) {}

  /// Decodes the elements [first, end), which belong to one tensor.
  void decode(std::uint32_t tensor, std::uint64_t first, std::uint64_t end,
              const MeanWriter& mean) const {
    std::uint64_t begin = first;
    if (mean.streams() && end - first >= kChunk) {
      begin = mean.next_line(first);
      through_buffer(tensor, first, begin, mean);
      begin = from_registers(*this, tensor, begin, end, mean.address_of(begin));
    }
    through_buffer(tensor, begin, end, mean);
  }

 private:
  static constexpr std::uint32_t kStep = 64;
  static constexpr std::uint32_t kVectors = kStep / kVectorFloats;
  static constexpr std::uint32_t kStepBytes = kStep * Code::kBits / 8 + (Code::kBits < 8 ? 3 : 0);

  // A whole step reads beyond its elements, which is not allowed at the end of a message.
  [[nodiscard]] bool has_step(std::uint64_t begin) const {
    return begin * Code::kBits / 8 + kStepBytes <= messages_.scales_at;
  }

  // Streams whole steps, and returns where they end. A non-temporal store waits long behind an
  // ordinary one, so this loop has none. Nothing can alias the copy `own`.
  [[gnu::noinline]] static std::uint64_t from_registers(const Decoder own, std::uint32_t tensor,
                                                        std::uint64_t begin, std::uint64_t end,
                                                        float* to) {
#if defined(__AVX2__)
    if (Code::kBits == 1 && own.messages_.ranks <= SignMeans::kMaxRanks) {
      return own.from_table(tensor, begin, end, to);
    }
#endif
    for (; begin + kStep <= end && own.has_step(begin); begin += kStep, to += kStep) {
      own.step<MeanWriter::stream_vector>(tensor, begin, to);
    }
    return begin;
  }

#if defined(__AVX2__)
  std::uint64_t from_table(std::uint32_t tensor, std::uint64_t begin, std::uint64_t end,
                           float* to) const {
    const auto of_signs = [&](unsigned signs) {
      return mean_of(tensor, [signs](std::uint32_t rank) { return signs >> rank & 1U; });
    };
    const SignMeans table(of_signs, static_cast<std::uint32_t>(begin % 8));
    // The table ignores the bits of absent ranks, so any message can stand in for them.
    const std::byte* codes[SignMeans::kMaxRanks];
    for (std::uint32_t rank = 0; rank < SignMeans::kMaxRanks; ++rank)
      codes[rank] = messages_.codes(rank % messages_.ranks);
    for (; begin + SignMeans::kStep <= end && has_step(begin); begin += SignMeans::kStep) {
      table.stream(codes, begin / 8, to);
      to += SignMeans::kStep;
    }
    return begin;
  }
#endif

  void through_buffer(std::uint32_t tensor, std::uint64_t begin, std::uint64_t end,
                      const MeanWriter& mean) const {
    for (; begin < end; begin += kStep) {
      const auto count = static_cast<std::uint32_t>(end - begin < kStep ? end - begin : kStep);
      alignas(kSimdPadding) float means[kStep];
      if (has_step(begin)) {
        step<store_floats>(tensor, begin, means);
      } else {
        one_by_one(tensor, begin, count, means);
      }
      mean.write(means, count, begin);
    }
  }

  template <void (*kStore)(float*, FloatVector)>
  [[gnu::always_inline]] void step(std::uint32_t tensor, std::uint64_t begin, float* means) const {
    FloatVector sums[kVectors] = {};
    for (std::uint32_t rank = 0; rank < messages_.ranks; ++rank) {
      const std::byte* const codes = messages_.codes(rank) + begin * Code::kBits / 8;
      prefetch_message(codes);
      add(Code::scale(messages_.scales(rank), tensor), codes,
          static_cast<std::uint32_t>(begin * Code::kBits % 8), sums);
    }
    // The reciprocal of a power of two gives the bits of the division.
    const bool exact = (messages_.ranks & (messages_.ranks - 1)) == 0;
#pragma GCC unroll 16
    for (std::size_t i = 0; i < kVectors; ++i) {
      kStore(means + i * kVectorFloats, exact ? sums[i] * reciprocal_ : sums[i] / ranks_);
    }
  }

  template <typename Scale>
  [[gnu::always_inline]] static void add(const Scale scale, const std::byte* codes,
                                         std::uint32_t skipped_bits, FloatVector* sums) {
    if constexpr (Code::kBits == 8) {
      // An 8-bit code is a signed multiple of the value of code 1.
      const float unit = Code::decoded(scale, 1);
      for (std::size_t i = 0; i < kVectors; ++i)
        sums[i] += unit * levels_at(codes + i * kVectorFloats);
    } else {
      float restored[1 << Code::kBits];
      for (unsigned code = 0; code < 1U << Code::kBits; ++code) {
        restored[code] = Code::decoded(scale, code);
      }
      const DecodeTable<Code::kBits> code_values(restored);
      for (std::uint32_t i = 0; i < kVectors; ++i) {
        const std::uint32_t bit = i * kVectorFloats * Code::kBits;
        sums[i] += code_values.of(load<std::uint32_t>(codes + bit / 8), skipped_bits + bit % 8);
      }
    }
  }

  void one_by_one(std::uint32_t tensor, std::uint64_t begin, std::uint32_t count,
                  float* means) const {
    for (std::uint32_t j = 0; j < count; ++j) {
      means[j] = mean_of(tensor, [&](std::uint32_t rank) {
        return code_at<Code::kBits>(messages_.codes(rank), begin + j);
      });
    }
  }

  template <typename F>
  [[nodiscard]] float mean_of(std::uint32_t tensor, const F& code_of_rank) const {
    float sum = 0;
    for (std::uint32_t rank = 0; rank < messages_.ranks; ++rank) {
      sum += Code::decoded(Code::scale(messages_.scales(rank), tensor), code_of_rank(rank));
    }
    return sum / ranks_;
  }

  const Messages messages_;
  const float ranks_ = static_cast<float>(messages_.ranks);
  const float reciprocal_ = 1 / ranks_;
};

}  // namespace mergewise::MERGEWISE_ISA
