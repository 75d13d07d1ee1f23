// SPDX-License-Identifier: Apache-2.0
#include "kernels/blocks/reference_means.hpp"

#include "kernels/blocks/host_blocks.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

namespace mergewise {
namespace {

constexpr std::size_t kFewRanks = 4;
constexpr std::size_t kMostPieceBlocks = 512;
// With this many pieces in a part, the parts are nearly equal.
constexpr std::size_t kPiecesPerPart = 16;

std::size_t share_elements(const BlockLayout& layout) {
  return std::size_t{layout.share_blocks()} * kBlockElements;
}

}  // namespace

std::vector<float> BlockExchange::means(const BlockLayout& layout, std::uint32_t share) const {
  const HostBlocks kernels{spec.seed};
  const auto count = static_cast<std::uint32_t>(senders.size());
  const float scale = 1.0F / static_cast<float>(senders.front().size());
  const std::size_t first = layout.first_element(share);
  std::vector<float> values(layout.first_element(share + 1) - first);
  std::vector<float> sum(share_elements(layout));
  std::vector<std::byte> messages(count * layout.share_bytes());
  for (std::uint32_t sender = 0; sender < count; ++sender) {
    std::ranges::fill(sum, 0.0F);
    for (const int rank : senders[sender]) {
      gradient(values, rank, layout.table().front().id, first);
      // In one loop, a compiler could fuse the product and the sum, which rounds differently.
      for (float& value : values) value *= scale;
      for (std::size_t i = 0; i < values.size(); ++i) sum[i] += values[i];
    }
    kernels.encode(layout, {.input = sum.data(),
                            .output = messages.data() + sender * layout.share_bytes(),
                            .step = step,
                            .sender = sender,
                            .first_share = share,
                            .share_count = 1});
  }
  std::vector<std::byte> reduced(layout.share_bytes());
  kernels.reduce(layout, {.input = messages.data(),
                          .output = reduced.data(),
                          .step = step,
                          .share = share,
                          .inputs = count,
                          .divisor = static_cast<float>(count)});
  // Decoding draws nothing, so the share can pass for a whole message.
  kernels.decode(BlockLayout(layout.bits(), 1, std::array<std::uint64_t, 1>{sum.size()}),
                 {reduced.data(), sum.data()});
  sum.resize(values.size());
  return sum;
}

ReferenceMeans::ReferenceMeans(BlockExchange exchange, std::vector<std::size_t> offsets)
    : exchange_(std::move(exchange)), offsets_(std::move(offsets)) {
  const std::size_t ranks = exchange_.senders.size() * exchange_.senders.front().size();
  const std::size_t total = offsets_.back();
  const std::size_t count = ranks <= kFewRanks || total == 0 ? 1 : ranks;
  piece_ = kBlockElements * std::clamp<std::size_t>(total / count / kPiecesPerPart / kBlockElements,
                                                    1, kMostPieceBlocks);
  begins_.push_back(0);
  for (std::size_t part = 1; part < count; ++part) {
    const std::size_t even = total * part / count;
    const std::size_t tensor = tensor_at(even);
    begins_.push_back(even - (even - offsets_[tensor]) % share_elements(pieces_of(tensor)));
  }
  begins_.push_back(total);
}

std::size_t ReferenceMeans::tensor_at(std::size_t element) const {
  const auto behind = std::ranges::upper_bound(offsets_, element);
  return static_cast<std::size_t>(behind - offsets_.begin()) - 1;
}

BlockLayout ReferenceMeans::pieces_of(std::size_t tensor) const {
  const std::array<std::uint64_t, 1> elements{offsets_[tensor + 1] - offsets_[tensor]};
  return {static_cast<std::uint32_t>(exchange_.spec.bits),
          static_cast<std::uint32_t>((elements[0] + piece_ - 1) / piece_), elements,
          static_cast<std::uint32_t>(tensor)};
}

void ReferenceMeans::compute(
    std::size_t part,
    const std::function<void(std::span<float> means, std::size_t first)>& take) const {
  for (std::size_t first = begin(part); first < begin(part + 1);) {
    const std::size_t tensor = tensor_at(first);
    const BlockLayout layout = pieces_of(tensor);
    const std::size_t piece = (first - offsets_[tensor]) / share_elements(layout);
    std::vector<float> means = exchange_.means(layout, static_cast<std::uint32_t>(piece));
    take(means, first);
    first += means.size();
  }
}

// Each step is a bijection of the digest, and of the value.
std::uint64_t add_to_digest(std::uint64_t digest, std::span<const float> values) {
  for (const float value : values) {
    digest =
        (std::rotl(digest, 29) ^ std::bit_cast<std::uint32_t>(value)) * 0x9E3779B97F4A7C15ULL + 1;
  }
  return digest;
}

}  // namespace mergewise
