// SPDX-License-Identifier: Apache-2.0
// Tells what the running layers add to a collective. On a GPU it queues behind one of them, and on
// any device it may share the hardware with them. The costs of a TimeModel include both times, but
// a collective that starts while the compute stream is idle pays neither.
// Only the timeline code in bench/plan uses this header.
#pragma once

#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"

#include <algorithm>
#include <cstddef>
#include <span>
#include <vector>

namespace mergewise {

/// Returns the time of a bucket's collectives. They take `overlapped` beside running layers, of
/// which `sharing` is lost to these. The layers have `work_left` when the bucket starts, and cannot
/// take more than that from it.
[[nodiscard]] inline Nanoseconds time_beside(const TimeModel& model, Nanoseconds overlapped,
                                             Nanoseconds sharing, Nanoseconds work_left) {
  if (work_left > 0) return overlapped - std::max(sharing - work_left, 0.0);
  return std::max(overlapped - sharing - model.bucket_queueing(), 0.0);
}

/// Follows the compute stream through a backward pass and the next forward pass, whose layers wait
/// for their buckets. It ignores the slowdown of compute, which changes few answers.
class RunningLayers {
 public:
  /// `awaited` has the last collective of each bucket, in forward order. `model` and `plan` must
  /// outlive this object.
  RunningLayers(const TimeModel& model, const MergePlan& plan, std::vector<std::size_t> awaited);

  /// Returns the work that the layers can still do at `start`, when the plan's next collective
  /// begins. It is not positive if they are idle. `arrivals` are the end times of all earlier ones.
  [[nodiscard]] Nanoseconds work_left(Nanoseconds start, std::span<const Nanoseconds> arrivals);

 private:
  const TimeModel& model_;
  const MergePlan& plan_;
  std::vector<std::size_t> awaited_;
  std::size_t norm_;          // its index, or 0; no layer runs before it has arrived
  std::size_t received_ = 0;  // the awaited buckets whose layers `busy_until_` includes
  Nanoseconds busy_until_;
};

}  // namespace mergewise
