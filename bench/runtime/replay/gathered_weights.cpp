// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/gathered_weights.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/replay/device_floats.hpp"
#include "bench/runtime/replay/half_gradients.hpp"
#include "bench/runtime/replay/wrong_data.hpp"

#include <fmt/format.h>

#include <numeric>

namespace mergewise {
namespace {

// It is exact in all three types, and never 0.
float known_weight(const HalfGradients& values, std::size_t element) {
  return values.reduced(0, element);
}

}  // namespace

WeightMessages GatheredWeights::prepare(DType dtype,
                                        const std::vector<std::vector<std::size_t>>& counts) {
  const std::size_t multiple = communicator_.sharding_multiple(dtype);
  const std::size_t spacing = std::lcm(communicator_.aligned_elements(dtype), multiple);
  WeightMessages messages{dtype};
  std::size_t place = 0;
  for (const std::vector<std::size_t>& of_bucket : counts) {
    std::vector<Shard>& own = messages.of_bucket.emplace_back();
    for (const std::size_t count : of_bucket) {
      own.push_back({place, padded_to(count, multiple)});
      place += padded_to(count, spacing);
    }
  }
  // Another plan may gather each tensor alone.
  const std::size_t room = elements_ + tensors_ * (spacing - 1);
  MERGEWISE_CHECK(place <= room, "a plan gathers each weight once");
  std::unique_ptr<Buffer>& buffer = buffers_[dtype];
  if (!buffer) buffer = communicator_.allocate(device_, static_cast<Bytes>(room) * size_of(dtype));
  return messages;
}

std::byte* GatheredWeights::data_of(DType dtype, const Shard& message) const {
  return buffers_.at(dtype)->data() + static_cast<Bytes>(message.begin) * size_of(dtype);
}

void GatheredWeights::enqueue(const WeightMessages& messages, std::size_t bucket, Stream& stream) {
  const std::vector<Shard>& own = messages.of_bucket[bucket];
  if (own.size() > 1) communicator_.group_begin();
  for (const Shard& message : own)
    communicator_.all_gather(data_of(messages.dtype, message), message.count, messages.dtype,
                             stream);
  if (own.size() > 1) communicator_.group_end();
}

void GatheredWeights::fill_own_shards(const WeightMessages& messages) {
  const HalfGradients values(1);
  DeviceFloats floats(device_, messages.dtype);
  for (const std::vector<Shard>& of_bucket : messages.of_bucket) {
    for (const Shard& message : of_bucket) {
      Shard own = shard_of(message.count, communicator_.rank(), communicator_.size(),
                           communicator_.aligned_elements(messages.dtype));
      own.begin += message.begin;
      floats.clear(data_of(messages.dtype, message), message.count);
      floats.fill(data_of(messages.dtype, own), own.count,
                  [&](std::span<float> piece, std::size_t first) {
                    for (std::size_t i = 0; i < piece.size(); ++i)
                      piece[i] = known_weight(values, own.begin + first + i);
                  });
    }
  }
}

void GatheredWeights::check(const WeightMessages& messages, const std::string& strategy) {
  const HalfGradients values(1);
  DeviceFloats floats(device_, messages.dtype);
  for (std::size_t bucket = 0; bucket < messages.of_bucket.size(); ++bucket) {
    for (const Shard& message : messages.of_bucket[bucket]) {
      const auto compare = [&](std::span<const float> piece, std::size_t first) {
        for (std::size_t i = 0; i < piece.size(); ++i) {
          const float expected = known_weight(values, message.begin + first + i);
          if (piece[i] == expected) continue;
          throw wrong_data(
              communicator_, strategy,
              fmt::format("bucket {}, {} weight {} is {} after the all-gather, expected {}", bucket,
                          name_of(messages.dtype), first + i, piece[i], expected),
              "weights");
        }
      };
      floats.read(data_of(messages.dtype, message), message.count, compare);
    }
  }
}

}  // namespace mergewise
