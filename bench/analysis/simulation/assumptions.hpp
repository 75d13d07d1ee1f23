// SPDX-License-Identifier: Apache-2.0
// Names the values that the flags of `simulate` or `plan` leave open, and that can reverse the
// answer.
#pragma once

#include "bench/analysis/simulation/simulation.hpp"

#include <string>

namespace mergewise {

/// Returns a sentence such as "Assumed: --batch 1, --gpu v100.", or "" if nothing was assumed.
[[nodiscard]] std::string assumptions_of(const SimulationQuery& query,
                                         const SimulatedWorkload& workload, const Cluster& cluster,
                                         int ranks);

}  // namespace mergewise
