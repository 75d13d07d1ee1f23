// SPDX-License-Identifier: Apache-2.0
// Schedules the compute stream during a backward pass, which determines when each bucket is ready
// to be sent. Only the timeline code in bench/plan uses this header.
#pragma once

#include "bench/plan/contention.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/plan/timeline.hpp"

#include <cstddef>
#include <variant>

namespace mergewise {

/// Returns the earliest start that the bucket's NotBefore condition allows, or 0 if it has none.
[[nodiscard]] inline Nanoseconds earliest_start(const Group& group, Nanoseconds backward_start) {
  const auto* not_before = std::get_if<NotBefore>(&group.release);
  return not_before == nullptr ? 0 : backward_start + not_before->after_backward_start;
}

/// Schedules the buckets one by one in ready order. Each has the backward work that completes its
/// tensors, followed by its packing and compression.
class BackwardSchedule {
 public:
  BackwardSchedule(const TimeModel& model, Nanoseconds backward_start)
      : model_(model), backward_start_(backward_start), end_(backward_start) {}

  /// Schedules the next bucket and returns the time at which it is ready. It passes the bucket's
  /// spans to `sink` as (activity, index, begin, end, duration).
  template <typename Sink>
  Nanoseconds add(const Group& group, std::size_t index, Sink&& sink) {
    const Nanoseconds backward_end = backward_start_ + model_.ready(group.end - 1) + before_send_;
    sink(Activity::kBackward, index, end_, backward_end, backward_end - end_);
    const Nanoseconds pack = model_.before_send(group.begin, group.end);
    before_send_ += pack;
    end_ = backward_start_ + model_.ready(group.end - 1) + before_send_;
    sink(Activity::kPack, index, backward_end, end_, pack);
    return end_;
  }

  /// Does the same while the collectives in `contention` slow the work down.
  template <typename Sink>
  Nanoseconds add(const Group& group, std::size_t index, Contention& contention, Sink&& sink) {
    if (model_.slowdown() == 0) return add(group, index, sink);
    const auto run = [&](Activity activity, Nanoseconds work) {
      const Nanoseconds begin = end_;
      end_ = contention.run(begin, work);
      sink(activity, index, begin, end_, work);
    };
    const Nanoseconds before = group.begin == 0 ? 0 : model_.ready(group.begin - 1);
    run(Activity::kBackward, model_.ready(group.end - 1) - before);
    run(Activity::kPack, model_.before_send(group.begin, group.end));
    return end_;
  }

 private:
  const TimeModel& model_;
  Nanoseconds backward_start_;
  Nanoseconds before_send_ = 0;  // total packing and compression time so far
  Nanoseconds end_;
};

}  // namespace mergewise
