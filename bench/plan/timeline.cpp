// SPDX-License-Identifier: Apache-2.0
// Implements the recurrence of the performance model once. predict() and predict_iteration() differ
// only in what they do with the spans.
#include "bench/plan/timeline.hpp"

#include "bench/core/error.hpp"
#include "bench/plan/backward_schedule.hpp"
#include "bench/plan/fsdp_schedule.hpp"
#include "bench/plan/next_forward.hpp"
#include "bench/plan/queueing.hpp"
#include "bench/plan/timeline_limits.hpp"
#include "bench/plan/zero_schedule.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

/// A plan that does not overlap with the next forward pass must use the compressor's collective.
[[noreturn]] void reject_collective(const TimeModel& model, const MergePlan& plan,
                                    std::size_t index) {
  throw UnsupportedError(
      fmt::format("bucket {} of the '{}' plan uses {}, but gradients compressed with '{}' need {}: "
                  "only plans that reach into the next forward pass may use others",
                  index, plan.strategy, name_of(plan.groups[index].collective),
                  model.wire().compressor(), name_of(model.collective())));
}

/// Returns the end of the backward pass, including all packing and compression. Unpacking may begin
/// then.
Nanoseconds end_of_backward(const TimeModel& model, const MergePlan& plan,
                            Nanoseconds backward_start) {
  Nanoseconds before_send = 0;
  for (const Group& group : plan.groups) {
    before_send += model.before_send(group.begin, group.end);
  }
  return backward_start + model.ready(model.tensor_count() - 1) + before_send;
}

/// Calls sink(activity, bucket, begin, end, duration) for all work after the last forward pass,
/// bucket by bucket, and returns the time at which the last work ends. With a slowdown, only that
/// time and the transfers are right.
///
/// A finished collective has delayed compute by its duration times the slowdown. One that still
/// runs has delayed it less, but then the next bucket waits for the link anyway. Counting the whole
/// delay at once is therefore exact.
template <typename Sink>
Nanoseconds walk(const TimeModel& model, const MergePlan& plan, Sink&& sink) {
  if (!model.has_transfer_cost()) {
    model.require_transfer_cost(fmt::format("the '{}' plan", plan.strategy));
  }
  const Nanoseconds backward_start = model.accumulating() + model.forward();
  BackwardSchedule schedule(model, backward_start);
  Nanoseconds sent = 0;
  Nanoseconds delayed = 0;
  const Nanoseconds backward_end = end_of_backward(model, plan, backward_start);
  Nanoseconds unpacked = backward_end;
  for (std::size_t index = 0; index < plan.groups.size(); ++index) {
    const Group& group = plan.groups[index];
    if (group.collective != model.collective()) reject_collective(model, plan, index);
    const Nanoseconds ready = schedule.add(group, index, sink) + delayed;
    const Nanoseconds start = std::max({sent, ready, earliest_start(group, backward_start)});
    const Nanoseconds transfer =
        time_beside(model, model.transfer(group.begin, group.end),
                    model.bucket_sharing(group.begin, group.end), backward_end + delayed - start);
    sent = start + transfer;
    sink(Activity::kTransfer, index, start, sent, transfer);

    const Nanoseconds delay = model.delay(group.begin, group.end, transfer);
    delayed += delay;
    const Nanoseconds unpack_start = std::max(unpacked + delay, sent);
    const Nanoseconds unpack = model.after_send(group.begin, group.end);
    unpacked = unpack_start + unpack;
    sink(Activity::kUnpack, index, unpack_start, unpacked, unpack);
  }
  return unpacked;
}

/// Like walk(), but the spans of compute are longer where a collective overlaps with them.
template <typename Sink>
Nanoseconds walk_slowed(const TimeModel& model, const MergePlan& plan, Sink&& sink) {
  Contention contention;
  std::vector<Nanoseconds> arrivals;
  const Nanoseconds last =
      walk(model, plan,
           [&](Activity activity, std::size_t index, Nanoseconds begin, Nanoseconds end,
               Nanoseconds duration) {
             if (activity != Activity::kTransfer) return;
             const Group& group = plan.groups[index];
             if (duration > 0)
               contention.add(begin, end, model.delay(group.begin, group.end, duration) / duration);
             arrivals.push_back(end);
             sink(activity, index, begin, end, duration);
           });
  BackwardSchedule schedule(model, model.accumulating() + model.forward());
  Nanoseconds now = 0;
  for (std::size_t index = 0; index < plan.groups.size(); ++index) {
    now = schedule.add(plan.groups[index], index, contention, sink);
  }
  for (std::size_t index = 0; index < plan.groups.size(); ++index) {
    const Nanoseconds begin = std::max(now, arrivals[index]);
    const Nanoseconds unpack = model.after_send(plan.groups[index].begin, plan.groups[index].end);
    now = std::min(contention.run(begin, unpack), last);  // Only rounding could exceed the end.
    sink(Activity::kUnpack, index, begin, now, unpack);
  }
  return last;
}

/// Records the passes of the micro-batches that send nothing. With `from_backward`, the iteration
/// starts with a backward pass, so each backward pass precedes its forward pass.
template <typename Sink>
void record_accumulating(const TimeModel& model, bool from_backward, Sink&& sink) {
  const Nanoseconds forward = model.forward();
  const Nanoseconds backward = model.ready(model.tensor_count() - 1);
  const Nanoseconds first = from_backward ? backward : forward;
  const Activity activities[] = {from_backward ? Activity::kBackward : Activity::kForward,
                                 from_backward ? Activity::kForward : Activity::kBackward};
  for (int i = 0; i + 1 < model.micro_batches(); ++i) {
    const Nanoseconds begin = i * (forward + backward);
    if (i == kMaxShownMicroBatches) {
      sink(activities[1], 0, begin, model.accumulating(), model.accumulating() - begin);
      return;
    }
    const Nanoseconds end = (i + 1) * (forward + backward);
    sink(activities[0], 0, begin, begin + first, first);
    sink(activities[1], 0, begin + first, end, end - begin - first);
  }
}

/// Returns the communication time that no compute span covers. One sweep is enough, because each
/// stream's spans are disjoint and in time order.
Nanoseconds exposed_time(const std::vector<Span>& spans) {
  Nanoseconds exposed = 0;
  std::size_t compute = 0;
  for (const Span& transfer : spans) {
    if (transfer.lane != Lane::kCommunication) continue;
    Nanoseconds seen = transfer.begin;
    while (seen < transfer.end) {
      while (compute < spans.size() &&
             (spans[compute].lane != Lane::kCompute || spans[compute].end <= seen)) {
        ++compute;
      }
      const bool covered = compute < spans.size() && spans[compute].begin < transfer.end;
      const Nanoseconds gap_end = covered ? std::max(seen, spans[compute].begin) : transfer.end;
      exposed += gap_end - seen;
      seen = covered ? spans[compute].end : transfer.end;
    }
  }
  return exposed;
}

}  // namespace

const char* name_of(Activity activity) {
  switch (activity) {
    case Activity::kForward:
      return "forward";
    case Activity::kBackward:
      return "backward";
    case Activity::kPack:
      return "pack";
    case Activity::kTransfer:
      return "transfer";
    case Activity::kUpdate:
      return "update";
    case Activity::kUnpack:
      break;
  }
  return "unpack";
}

Nanoseconds update_time(const TimeModel& model, const MergePlan& plan) {
  if (plan.sharding) return model.optimizer() / plan.sharding->shard_ranks;
  return plan.sharded_update ? model.optimizer() / model.require_ranks("a sharded plan")
                             : model.optimizer();
}

Timeline predict(const TimeModel& model, const MergePlan& plan) {
  const PlanKind kind = plan.kind();
  if (kind == PlanKind::kFsdp2) return predict_fsdp(model, plan, true).timeline;
  if (kind == PlanKind::kZero) return predict_zero(model, plan, true);
  Timeline timeline;
  const bool next_forward = kind != PlanKind::kInBackward;
  const bool slowed = model.slowdown() > 0;
  std::vector<Span> unpacking;  // on the compute stream, after all other work
  timeline.spans.reserve(2 * plan.groups.size() + 1);
  const auto record = [&](Activity activity, std::size_t group, Nanoseconds begin, Nanoseconds end,
                          Nanoseconds duration) {
    const bool transfer = activity == Activity::kTransfer;
    const bool unpack = activity == Activity::kUnpack;
    if (transfer) timeline.comm_busy_ns += duration;
    if (activity == Activity::kPack || unpack) timeline.compute_ns += duration;
    if (end <= begin) return;
    if (slowed && !transfer) timeline.slowdown_ns += std::max(0.0, end - (begin + duration));
    auto& spans = unpack && !next_forward ? unpacking : timeline.spans;
    spans.push_back(
        {transfer ? Lane::kCommunication : Lane::kCompute, activity, group, begin, end});
  };
  record_accumulating(model, next_forward, record);
  if (next_forward) {
    timeline.iteration_ns = walk_next_forward(model, plan, record);
  } else {
    const Nanoseconds start = model.accumulating();
    record(Activity::kForward, 0, start, start + model.forward(), model.forward());
    timeline.iteration_ns = slowed ? walk_slowed(model, plan, record) : walk(model, plan, record);
  }
  timeline.compute_ns +=
      model.accumulating() + model.forward() + model.ready(model.tensor_count() - 1);
  timeline.spans.append_range(unpacking);
  timeline.exposed_ns = exposed_time(timeline.spans);
  append_update(timeline, update_time(model, plan), true);
  return timeline;
}

Nanoseconds predict_iteration(const TimeModel& model, const std::vector<std::size_t>& ends) {
  return predict_iteration(model, plan_from_ends("asked", ends, model.collective()));
}

Nanoseconds predict_iteration(const TimeModel& model, const MergePlan& plan) {
  const PlanKind kind = plan.kind();
  if (kind == PlanKind::kFsdp2) return predict_fsdp(model, plan, false).timeline.iteration_ns;
  if (kind == PlanKind::kZero) return predict_zero(model, plan, false).iteration_ns;
  const auto ignore = [](Activity, std::size_t, Nanoseconds, Nanoseconds, Nanoseconds) {};
  return update_time(model, plan) + (kind == PlanKind::kInBackward
                                         ? walk(model, plan, ignore)
                                         : walk_next_forward(model, plan, ignore));
}

}  // namespace mergewise
