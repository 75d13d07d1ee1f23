// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/two_round_compressor.hpp"

#include <algorithm>
#include <utility>

namespace mergewise {

TwoRoundCompressor::TwoRoundCompressor(Device& device, Communicator& communicator,
                                       Compression compression,
                                       const std::vector<std::size_t>& offsets, DType dtype)
    : device_(device),
      communicator_(communicator),
      compression_(std::move(compression)),
      offsets_(offsets),
      dtype_(dtype) {}

std::span<const Stage> TwoRoundCompressor::stages() const {
  return stages_of(compression_.topology);
}

std::unique_ptr<PlanMessages> TwoRoundCompressor::prepare(const MergePlan& plan,
                                                          std::span<const std::size_t> places) {
  auto result = std::make_unique<PlanMessages>();
  std::size_t messages = 0;
  std::size_t shares = 0;
  std::size_t slices = 0;
  for (const Group& bucket : plan.groups) {
    std::vector<std::uint64_t> elements;
    for (std::size_t tensor = bucket.begin; tensor < bucket.end; ++tensor) {
      elements.push_back(offsets_[tensor + 1] - offsets_[tensor]);
    }
    TwoRounds rounds(*compression_.blocks, communicator_, compression_.topology, elements,
                     static_cast<std::uint32_t>(bucket.begin), dtype_);
    shares = std::max(shares, rounds.shares_bytes());
    slices = std::max(slices, rounds.slices_bytes());
    const std::size_t message_at = messages;
    messages += aligned(rounds.message_bytes());
    result->in_rounds.push_back({std::move(rounds), places[bucket.begin], message_at});
  }
  grow(device_, messages_, messages);
  grow(device_, shares_, shares);
  grow(device_, slices_, slices);
  return result;
}

void TwoRoundCompressor::begin_block(PlanMessages& plan, int /*iterations*/,
                                     const std::byte* gradients, std::byte* means) {
  for (BucketRounds& bucket : plan.in_rounds) {
    const Bytes offset = static_cast<Bytes>(bucket.place) * size_of(dtype_);
    bucket.buffers = {gradients + offset, means + offset, messages_->data() + bucket.message_at,
                      shares_->data(), slices_->data()};
  }
  block_began_ = iteration();
}

void TwoRoundCompressor::compress(PlanMessages& plan, std::size_t bucket, Stream& compute) {
  BucketRounds& own = plan.in_rounds[bucket];
  own.rounds.compress(own.buffers, iteration(), compute);
}

void TwoRoundCompressor::communicate(PlanMessages& plan, std::size_t bucket, Stage stage,
                                     Stream& communication) {
  BucketRounds& own = plan.in_rounds[bucket];
  own.rounds.run(stage, own.buffers, iteration(), communication);
}

void TwoRoundCompressor::decompress(PlanMessages& plan, std::size_t bucket, Stream& compute) {
  BucketRounds& own = plan.in_rounds[bucket];
  own.rounds.decompress(own.buffers, compute);
}

void TwoRoundCompressor::end_block(PlanMessages& plan) {
  const std::uint32_t iterations = iteration() - block_began_;
  plan.totals.iterations += iterations;
  for (const BucketRounds& bucket : plan.in_rounds) {
    plan.totals.bytes += iterations * bucket.rounds.message_bytes();
  }
}

}  // namespace mergewise
