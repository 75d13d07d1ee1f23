// SPDX-License-Identifier: Apache-2.0
// Tells the plans whose times a cluster's measurements cover from those that need an estimate.
#pragma once

#include "bench/cost/cluster.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"

namespace mergewise {

/// Returns whether the cluster has measurements, but some message's time is extrapolated from them.
[[nodiscard]] bool sends_unmeasured(const MergePlan& plan, const TimeModel& model,
                                    const Cluster& cluster, int ranks);

}  // namespace mergewise
