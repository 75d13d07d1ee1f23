// SPDX-License-Identifier: Apache-2.0
// Converts a workload into a profile, which is the input of the bucketing strategies.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/link_waits.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/cost/profile.hpp"
#include "workloads/workload.hpp"

namespace mergewise {

/// Returns a profile with the workload's tensors and times, but no ranks or collective costs.
[[nodiscard]] Profile times_of(const Workload& workload);

/// Returns a profile with the workload's times and these collective costs. Missing costs are set to
/// zero if there is only one rank or nothing to send.
[[nodiscard]] Profile make_profile(const Workload& workload, int ranks,
                                   const CollectiveCosts& costs);

/// Returns the costs of a ring over a link that has exactly this latency and rate.
[[nodiscard]] CollectiveCosts nominal_costs(const RunConfig::Link& link, int ranks);
/// Returns the link whose own times include these waits.
[[nodiscard]] RunConfig::Link with_waits(RunConfig::Link link, const LinkWaits& waits);

}  // namespace mergewise
