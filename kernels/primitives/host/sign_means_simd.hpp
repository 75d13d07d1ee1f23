// SPDX-License-Identifier: Apache-2.0
// Decodes the one-bit codes of up to four ranks with AVX2. They have at most 16 different means, so
// a table lookup replaces the arithmetic.
#pragma once

#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/mean_writer.hpp"
#include "kernels/primitives/host/simd.hpp"

#include <cstddef>
#include <cstdint>

#if defined(__AVX2__)
namespace mergewise::MERGEWISE_ISA {

class SignMeans {
 public:
  static constexpr std::uint32_t kMaxRanks = 4;
  static constexpr std::uint32_t kStep = 32;

  /// mean_of(signs) is the mean where rank r sent bit r of `signs`. A step's codes begin after
  /// `skipped_bits` < 8 of a byte.
  template <typename F>
  SignMeans(const F& mean_of, std::uint32_t skipped_bits) {
    std::uint8_t bytes[4][32];
    for (unsigned signs = 0; signs < 16; ++signs) {
      const std::uint32_t bits = bits_of(mean_of(signs));
      for (unsigned b = 0; b < 4; ++b) {
        bytes[b][signs] = bytes[b][signs + 16] = static_cast<std::uint8_t>(bits >> 8 * b);
      }
    }
    for (unsigned b = 0; b < 4; ++b) planes_[b] = load_vector(bytes[b]);
    for (unsigned i = 0; i < kStep; ++i) {
      // In this order of elements, the unpacking in stream() gives consecutive floats.
      const unsigned bit = skipped_bits + i % 16 / 4 * 8 + i / 16 * 4 + i % 4;
      bytes[0][i] = static_cast<std::uint8_t>(bit / 8);
      bytes[1][i] = static_cast<std::uint8_t>(1U << bit % 8);
    }
    byte_of_element_ = load_vector(bytes[0]);
    bit_of_element_ = load_vector(bytes[1]);
  }

  /// Writes kStep means with MeanWriter::stream_vector(). It reads 8 bytes of each rank's codes.
  [[gnu::always_inline]] void stream(const std::byte* const (&codes)[kMaxRanks], std::uint64_t byte,
                                     float* to) const {
    __m256i signs = _mm256_setzero_si256();
    for (std::uint32_t rank = kMaxRanks; rank-- > 0;) {
      prefetch_message(codes[rank] + byte);
      const __m256i spread = _mm256_shuffle_epi8(
          _mm256_set1_epi64x(load<long long>(codes[rank] + byte)), byte_of_element_);
      signs = _mm256_sub_epi8(_mm256_add_epi8(signs, signs),
                              _mm256_cmpeq_epi8(spread & bit_of_element_, bit_of_element_));
    }
    __m256i bytes[4];
    for (unsigned b = 0; b < 4; ++b) bytes[b] = _mm256_shuffle_epi8(planes_[b], signs);
    const auto sixteen = [](float* at, __m256i low, __m256i high) {
      MeanWriter::stream_vector(at, _mm256_castsi256_ps(_mm256_unpacklo_epi16(low, high)));
      MeanWriter::stream_vector(at + 8, _mm256_castsi256_ps(_mm256_unpackhi_epi16(low, high)));
    };
    sixteen(to, _mm256_unpacklo_epi8(bytes[0], bytes[1]), _mm256_unpacklo_epi8(bytes[2], bytes[3]));
    sixteen(to + 16, _mm256_unpackhi_epi8(bytes[0], bytes[1]),
            _mm256_unpackhi_epi8(bytes[2], bytes[3]));
  }

 private:
  __m256i planes_[4];  // Each has one byte of all 16 means.
  __m256i byte_of_element_;
  __m256i bit_of_element_;
};

}  // namespace mergewise::MERGEWISE_ISA
#endif
