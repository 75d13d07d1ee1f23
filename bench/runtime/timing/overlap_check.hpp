// SPDX-License-Identifier: Apache-2.0
// Measures the overlap of compute and communication in two ways, from our events and from the
// device's activity records (CUPTI), and checks that they agree.
#pragma once

#include "bench/device/activity.hpp"
#include "bench/plan/measurement.hpp"
#include "bench/runtime/replay/span_recorder.hpp"
#include "bench/runtime/timing/lockstep.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the mean overlap according to the events. The first iteration is left out unless it is
/// the only one.
[[nodiscard]] Overlap overlap_by_events(const std::vector<IterationStamps>& iterations);
/// Returns the mean overlap according to the device's records. Launch gaps of at most 5 us between
/// compute kernels count as compute. Kernels that run while the events show packing or compression
/// do not.
[[nodiscard]] Overlap overlap_by_device(const std::vector<IterationStamps>& iterations,
                                        const std::vector<ActivitySpan>& activity);

/// Starts recording the work of these streams, which must be idle. It may throw BackendError.
using WatchActivity =
    std::function<std::unique_ptr<ActivityWatch>(Stream& compute, Stream& communication)>;

struct Observation {
  Overlap device;
  Overlap events;
  std::string failure;  ///< the first rank's recording error; the overlaps are then zero
};
/// Runs iterations of the plan while the device records its activity. All ranks must call it, and
/// they get the same means over the ranks.
[[nodiscard]] Observation observe(Lockstep& ranks, const WatchActivity& watch, PreparedPlan& plan,
                                  int iterations);

/// Combines the observations of a plan and of compute alone. The result has an objection if the
/// records and the events disagree, or if recording changed the overlap from `before`. The
/// tolerance is 2 % of the communication time or 5 us per bucket, whichever is more.
[[nodiscard]] Account account_of(const Observation& observed, const Observation& compute_alone,
                                 const Breakdown& before, std::size_t buckets);

}  // namespace mergewise
