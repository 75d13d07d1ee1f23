// SPDX-License-Identifier: Apache-2.0
// Tells which collectives queue behind a GPU's running layer. The costs of a TimeModel include that
// time for all of them, but one that starts while the compute stream is idle finds the GPU free.
// Only the timeline code in bench/plan uses this header.
#pragma once

#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"

#include <algorithm>
#include <cstddef>
#include <span>
#include <vector>

namespace mergewise {

/// Returns the time of a bucket's collectives, which take `queued` if they start under a layer.
[[nodiscard]] inline Nanoseconds time_without_queueing(const TimeModel& model, Nanoseconds queued) {
  return std::max(queued - model.bucket_queueing(), 0.0);
}

/// Follows the compute stream through a backward pass and the next forward pass, whose layers wait
/// for their buckets. It ignores the slowdown of compute, which changes few answers.
class RunningLayers {
 public:
  /// `awaited` has the last collective of each bucket, in forward order. `model` and `plan` must
  /// outlive this object.
  RunningLayers(const TimeModel& model, const MergePlan& plan, std::vector<std::size_t> awaited);

  /// Returns the time of the plan's next collective, which begins at `start` and takes `queued` if
  /// a layer runs then. `arrivals` are the end times of all earlier ones.
  [[nodiscard]] Nanoseconds transfer_time(Nanoseconds start, Nanoseconds queued,
                                          std::span<const Nanoseconds> arrivals);

 private:
  const TimeModel& model_;
  const MergePlan& plan_;
  std::vector<std::size_t> awaited_;
  std::size_t norm_;          // its index, or 0; no layer runs before it has arrived
  std::size_t received_ = 0;  // the awaited buckets whose layers `busy_until_` includes
  Nanoseconds busy_until_;
};

}  // namespace mergewise
