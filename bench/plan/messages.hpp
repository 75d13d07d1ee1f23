// SPDX-License-Identifier: Apache-2.0
// Lists what a plan sends in a step. Every output that counts bytes or buckets reads this list.
#pragma once

#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace mergewise {

/// A collective that a step runs one or several times.
struct Message {
  Collective collective = Collective::kAllReduce;
  /// The indices into MergePlan::groups of what it carries. The norm has none. With a Sharding,
  /// they are in the first half: the root may have several, and a unit of frozen weights has none.
  std::vector<std::size_t> groups{};
  Bytes bytes = 0;         ///< The whole buffer, in the type that is sent and with its padding.
  int ranks = 1;           ///< That take part. HSDP has two such numbers.
  std::int64_t calls = 1;  ///< In all micro-batches of a step.

  /// Returns what cost models take: one rank's shard of an all-gather, and else the whole buffer.
  [[nodiscard]] Bytes input_bytes() const;
};

/// Returns the messages of a plan for uncompressed gradients, which must have passed check(). The
/// list has no order, and no empty message. With a Sharding, it throws like predict_fsdp().
[[nodiscard]] std::vector<Message> messages_of(const TimeModel& model, const MergePlan& plan);

/// Returns the size of the uncompressed buffer that a bucket of a plan without a Sharding sends,
/// in its type and with its padding. It allocates nothing.
[[nodiscard]] Bytes buffer_bytes(const TimeModel& model, const MergePlan& plan,
                                 const Group& bucket);

/// Returns the bytes that one rank sends for these messages, with ring algorithms.
[[nodiscard]] double ring_bytes(std::span<const Message> messages);

/// Returns the number of buckets. The parts of FSDP's root count once.
[[nodiscard]] std::size_t bucket_count(const MergePlan& plan);

}  // namespace mergewise
