// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/two_rounds.hpp"

#include "bench/core/error.hpp"

#include <algorithm>
#include <array>

namespace mergewise {
namespace {

// The copies of a slice begin at multiples of this many elements, so that loads are aligned.
constexpr std::size_t kSliceAlignment = 64;

}  // namespace

std::span<const Stage> stages_of(const Topology& topology) {
  static constexpr std::array kFlat{Stage::kAllToAll, Stage::kReduce, Stage::kAllGather};
  static constexpr std::array kHierarchical{Stage::kHostScatter, Stage::kEncode,
                                            Stage::kAllToAll,    Stage::kReduce,
                                            Stage::kAllGather,   Stage::kHostGather};
  if (topology.hierarchical()) return kHierarchical;
  return kFlat;
}

TwoRounds::TwoRounds(BlockCompressor& compressor, Communicator& communicator,
                     const Topology& topology, std::span<const std::uint64_t> elements,
                     std::uint32_t first_id, DType dtype)
    : communicator_(&communicator),
      blocks_(compressor.prepare(
          BlockLayout(static_cast<std::uint32_t>(compressor.spec().bits),
                      static_cast<std::uint32_t>(communicator.size()), elements, first_id),
          dtype)),
      element_bytes_(static_cast<std::size_t>(size_of(dtype))),
      share_bytes_(blocks_->layout().share_bytes()),
      senders_(static_cast<std::uint32_t>(topology.senders.size())),
      ranks_each_(static_cast<std::uint32_t>(topology.ranks_each())) {
  MERGEWISE_CHECK(senders_ * ranks_each_ == blocks_->layout().shares(),
                  "the topology is that of the communicator's ranks");
  for (std::uint32_t sender = 0; sender < senders_; ++sender) {
    const std::vector<int>& ranks = topology.senders[sender];
    const auto found = std::ranges::find(ranks, communicator.rank());
    if (found == ranks.end()) continue;
    sender_ = sender;
    place_ = static_cast<std::uint32_t>(found - ranks.begin());
  }
  pair_with_senders(topology);
  if (hierarchical()) pair_within_host(topology.senders[sender_]);
}

Shard TwoRounds::shares(std::size_t first, std::size_t count) const {
  return {first * share_bytes_, count * share_bytes_};
}

// Returns the bytes of the gradient that the slice of the rank at `place` covers.
Shard TwoRounds::slice(std::uint32_t place) const {
  const std::size_t begin = blocks_->layout().first_element(place * senders_);
  const std::size_t end = blocks_->layout().first_element((place + 1) * senders_);
  return {begin * element_bytes_, (end - begin) * element_bytes_};
}

std::size_t TwoRounds::slices_bytes() const { return ranks_each_ * slice_stride_ * element_bytes_; }

// The rounds join the ranks that have the same place in their senders.
void TwoRounds::pair_with_senders(const Topology& topology) {
  first_round_.resize(blocks_->layout().shares());
  if (hierarchical()) second_round_.resize(first_round_.size());
  for (std::uint32_t sender = 0; sender < senders_; ++sender) {
    const auto peer = static_cast<std::size_t>(topology.senders[sender][place_]);
    const Shard theirs = shares(place_ * senders_ + sender, 1);
    first_round_[peer] = {theirs, shares(sender, 1)};
    if (hierarchical()) second_round_[peer] = {shares(own_share(), 1), theirs};
  }
}

void TwoRounds::pair_within_host(const std::vector<int>& host) {
  const std::size_t bytes = slice(place_).count;
  slice_stride_ =
      (bytes / element_bytes_ + kSliceAlignment - 1) / kSliceAlignment * kSliceAlignment;
  host_scatter_.resize(first_round_.size());
  host_gather_.resize(first_round_.size());
  const auto quantized = [this](std::size_t place) { return shares(place * senders_, senders_); };
  for (std::uint32_t place = 0; place < ranks_each_; ++place) {
    const auto peer = static_cast<std::size_t>(host[place]);
    host_scatter_[peer] = {slice(place), {place * slice_stride_ * element_bytes_, bytes}};
    host_gather_[peer] = {quantized(place_), quantized(place)};
  }
}

void TwoRounds::compress(const RoundBuffers& buffers, std::uint32_t step, Stream& stream) {
  if (share_bytes_ == 0 || hierarchical()) return;
  blocks_->encode({.input = buffers.gradient,
                   .output = buffers.message,
                   .step = step,
                   .sender = sender_,
                   .share_count = senders_},
                  stream);
}

void TwoRounds::run(Stage stage, const RoundBuffers& buffers, std::uint32_t step, Stream& stream) {
  if (share_bytes_ == 0) return;
  switch (stage) {
    case Stage::kHostScatter:
      return communicator_->all_to_all(buffers.gradient, buffers.slices, host_scatter_, stream);
    case Stage::kEncode:
      return blocks_->encode({.input = buffers.slices,
                              .output = buffers.message + share_bytes_ * place_ * senders_,
                              .step = step,
                              .sender = sender_,
                              .first_share = place_ * senders_,
                              .share_count = senders_,
                              .inputs = ranks_each_,
                              .scale = 1.0F / static_cast<float>(ranks_each_),
                              .stride = slice_stride_},
                             stream);
    case Stage::kAllToAll:
      return communicator_->all_to_all(buffers.message, buffers.shares, first_round_, stream);
    case Stage::kReduce:
      return blocks_->reduce({.input = buffers.shares,
                              .output = buffers.message + share_bytes_ * own_share(),
                              .step = step,
                              .share = own_share(),
                              .inputs = senders_,
                              .divisor = static_cast<float>(senders_)},
                             stream);
    case Stage::kAllGather:
      return gather_shares(buffers.message, stream);
    case Stage::kHostGather:
      return communicator_->all_to_all(buffers.message, buffers.message, host_gather_, stream);
    case Stage::kWhole:
      break;
  }
  MERGEWISE_CHECK(false, "the stage is one of stages_of()");
}

// Among all ranks this is the all-gather whose cost a profile has. It only copies its elements, and
// a share is a whole number of floats, so the shards are the shares.
void TwoRounds::gather_shares(std::byte* message, Stream& stream) {
  if (hierarchical()) return communicator_->all_to_all(message, message, second_round_, stream);
  communicator_->all_gather(message, message_bytes() / sizeof(float), DType::kFloat32, stream);
}

void TwoRounds::decompress(const RoundBuffers& buffers, Stream& stream) {
  if (share_bytes_ > 0) blocks_->decode({buffers.message, buffers.mean}, stream);
}

}  // namespace mergewise
