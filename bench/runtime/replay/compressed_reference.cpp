// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/compressed_reference.hpp"

#include "bench/core/compressor_table.hpp"
#include "bench/core/error.hpp"
#include "bench/device/host/host_memory.hpp"
#include "bench/runtime/replay/gradients.hpp"
#include "bench/runtime/replay/local_collective.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/compress/widening.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

namespace mergewise {
namespace {

// Bits of a half's mantissa, the hidden one included.
int precision_of(DType dtype) { return dtype == DType::kFloat16 ? 11 : 8; }

bool is_sparsifier(const CompressorSpec& spec) {
  return std::ranges::any_of(compressor_row(spec.id).options, [](const OptionSpec& option) {
    return option.name == std::string_view("density");
  });
}

// Returns so many floats, whose values are unspecified.
std::span<float> room_in(std::vector<float>& values, std::size_t count) {
  if (count > values.size()) {
    values = std::vector<float>();
    values.reserve(count);
    prefer_huge_pages(values.data(), count * sizeof(float));
    values.resize(count);
  }
  return std::span(values).first(count);
}

}  // namespace

CompressedReference::CompressedReference(const CompressorSpec& spec, std::uint32_t iteration,
                                         int rank, int ranks, DType dtype, Gather gather, int steps,
                                         std::shared_ptr<ReferenceMemory> memory)
    : compressor_(make_host_compressor(spec)),
      first_iteration_(iteration),
      last_iteration_(iteration + static_cast<std::uint32_t>(steps - 1)),
      rank_(rank),
      ranks_(ranks),
      dtype_(dtype),
      gather_(std::move(gather)),
      memory_(std::move(memory)) {}

CompressedReference::Expected CompressedReference::of(
    const BucketLayout& layout, std::size_t begin,
    const std::vector<std::size_t>& tensor_elements) {
  const std::size_t elements = layout.elements();
  const auto ranks = static_cast<std::size_t>(ranks_);
  gradient_ = room_in(memory_->gradient, elements);
  message_bytes_ = compressor_->message_bytes(layout);
  message_.resize((message_bytes_ / sizeof(std::uint64_t) + 2) * sizeof(std::uint64_t));
  received_.assign(received_size(*compressor_, message_bytes_, ranks_), std::byte{0});
  received_bytes_.assign(compressor_->has_variable_size() ? ranks : 0, 0);
  scratch_.resize(compressor_->scratch_bytes(layout) / sizeof(std::uint64_t) + 1);
  const bool gathers = gather_ && ranks_ > 1 && is_sparsifier(compressor_->spec());
  for (int rank = 0; rank < ranks_; ++rank) {
    if (gathers && rank != rank_) continue;
    std::size_t offset = 0;
    for (std::size_t i = 0; i < tensor_elements.size(); ++i) {
      fill_small_gradient(gradient_.subspan(offset, tensor_elements[i]), rank, begin + i);
      offset += tensor_elements[i];
    }
    MERGEWISE_CHECK(offset == elements, "the layout is that of the tensors");
    make_message(layout, rank);
    if (!gathers) receive(message_, rank);
  }
  if (gathers) {
    gather_(message_, gathered_);
    for (std::size_t rank = 0; rank < ranks; ++rank)
      receive(std::span(gathered_).subspan(rank * message_.size(), message_.size()),
              static_cast<int>(rank));
  }
  const CompressStep step{last_iteration_, static_cast<std::uint16_t>(rank_),
                          static_cast<std::uint32_t>(ranks_)};
  const std::span<float> mean = gradient_;
  compressor_->decompress(layout, step, received_, received_bytes_, mean);
  round_to(dtype_, mean);
  return {mean, own_state_, tolerance()};
}

void CompressedReference::make_message(const BucketLayout& layout, int rank) {
  const std::span<float> state = room_in(rank == rank_ ? memory_->own_state : memory_->other_state,
                                         compressor_->state_floats() * gradient_.size());
  if (!state.empty()) std::memset(state.data(), 0, state.size_bytes());
  CompressStats facts;
  for (std::uint32_t iteration = first_iteration_; iteration != last_iteration_ + 1; ++iteration) {
    const CompressStep step{iteration, static_cast<std::uint16_t>(rank),
                            static_cast<std::uint32_t>(ranks_)};
    facts = {};
    compressor_->compress(layout, step, gradient_, state, message_,
                          std::as_writable_bytes(std::span(scratch_)), facts);
  }
  if (rank == rank_) own_state_ = state;
  std::memcpy(std::span(message_).last(sizeof facts.bytes).data(), &facts.bytes,
              sizeof facts.bytes);
}

// Puts the message where the collective would.
void CompressedReference::receive(std::span<const std::byte> message, int rank) {
  if (compressor_->has_variable_size()) {
    std::uint64_t& used = received_bytes_[static_cast<std::size_t>(rank)];
    std::memcpy(&used, message.last(sizeof used).data(), sizeof used);
  }
  receive_message(*compressor_, message.first(message_bytes_), rank, received_);
}

float CompressedReference::tolerance() const {
  const auto type = compressor_->summed_as();
  if (!type || *type == DType::kFloat32) return 0;
  const int precision = precision_of(*type);
  const float largest = kLargestSmallGradient;
  // The summands are multiples of 1 / P, and their magnitudes add up to at most `largest`.
  const bool exact = std::has_single_bit(static_cast<unsigned>(ranks_)) &&
                     largest * static_cast<float>(ranks_) <= std::ldexp(1.0F, precision);
  if (exact) return 0;
  // The factor 2 covers both orders of addition. The summands were rounded too, but identically in
  // both.
  return 2 * static_cast<float>(ranks_ - 1) * std::ldexp(1.01F * largest, -precision);
}

std::size_t first_unexpected(std::span<const float> found, std::span<const float> expected,
                             float tolerance) {
  if (found.empty() ||
      (tolerance == 0 && std::memcmp(found.data(), expected.data(), found.size_bytes()) == 0))
    return found.size();
  for (std::size_t i = 0; i < found.size(); ++i) {
    const bool equal = tolerance == 0 ? std::bit_cast<std::uint32_t>(found[i]) ==
                                            std::bit_cast<std::uint32_t>(expected[i])
                                      : std::fabs(found[i] - expected[i]) <= tolerance;
    if (!equal) return i;
  }
  return found.size();
}

}  // namespace mergewise
