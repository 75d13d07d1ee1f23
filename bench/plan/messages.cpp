// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/messages.hpp"

#include "bench/cost/algorithm.hpp"
#include "bench/plan/fsdp_schedule.hpp"

#include <algorithm>

namespace mergewise {
namespace {

std::int64_t calls_in_a_step(const TimeModel& model, PlanKind kind, const Group& bucket) {
  const bool is_zero_bucket = kind == PlanKind::kZero && !is_before_forward(bucket);
  return is_zero_bucket ? model.micro_batches() : 1;
}

// The whole chunks are one message, and the rest is another.
void add_chunks(std::vector<Message>& messages, const Message& bucket, Bytes partition) {
  Message whole = bucket;
  whole.bytes = partition;
  whole.calls = bucket.bytes / partition;
  messages.push_back(whole);
  Message rest = bucket;
  rest.bytes = bucket.bytes % partition;
  messages.push_back(rest);
}

}  // namespace

Bytes Message::input_bytes() const {
  return collective == Collective::kAllGather ? (bytes + ranks - 1) / ranks : bytes;
}

std::vector<Message> messages_of(const TimeModel& model, const MergePlan& plan) {
  const PlanKind kind = plan.kind();
  std::vector<Message> messages;
  if (kind == PlanKind::kFsdp2) {
    for (const UnitCollective& unit : fsdp_collectives(model, plan))
      messages.push_back(unit.message);
    return messages;
  }
  for (std::size_t index = 0; index < plan.groups.size(); ++index) {
    const Group& bucket = plan.groups[index];
    Message message{.collective = bucket.collective,
                    .bytes = buffer_bytes(model, plan, bucket),
                    .ranks = model.ranks().value_or(1),
                    .calls = calls_in_a_step(model, kind, bucket)};
    if (!is_norm(bucket)) message.groups.push_back(index);
    if (kind == PlanKind::kChunks) {
      add_chunks(messages, message, plan.chunking.value().partition);
    } else {
      messages.push_back(std::move(message));
    }
  }
  std::erase_if(messages, [](const Message& sent) { return sent.bytes == 0 || sent.calls == 0; });
  return messages;
}

Bytes buffer_bytes(const TimeModel& model, const MergePlan& plan, const Group& bucket) {
  if (is_norm(bucket)) return kNormBytes;
  const Bytes bytes = model.bytes(bucket.begin, bucket.end) + bucket.padding;
  if (bucket.collective != Collective::kAllGather || !plan.gather_dtype) return bytes;
  return bytes / model.wire().element_bytes() * size_of(*plan.gather_dtype);
}

double ring_bytes(std::span<const Message> messages) {
  double sent = 0;
  for (const Message& message : messages) {
    // An all-gather moves as much of its whole buffer as a reduce-scatter does.
    const Collective like = message.collective == Collective::kAllGather
                                ? Collective::kReduceScatter
                                : message.collective;
    sent += bus_factor(like, message.ranks) * static_cast<double>(message.calls) *
            static_cast<double>(message.bytes);
  }
  return sent;
}

std::size_t bucket_count(const MergePlan& plan) {
  // Each part of the root has a reduce-scatter and an all-gather.
  const auto root_parts =
      static_cast<std::size_t>(std::ranges::count(plan.groups, true, &Group::in_root) / 2);
  return plan.ends().size() - (root_parts > 0 ? root_parts - 1 : 0);
}

}  // namespace mergewise
