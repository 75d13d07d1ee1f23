// SPDX-License-Identifier: Apache-2.0
// Names the values that the flags of `simulate` or `plan` leave open, and that can reverse the
// answer.
#pragma once

#include "bench/analysis/simulation/simulation.hpp"

#include <string>

namespace mergewise {

/// Returns sentences such as "Assumed: --batch 1, --gpu v100.", or "" if nothing was assumed.
[[nodiscard]] std::string assumptions_of(const Simulation& simulation,
                                         const SimulatedWorkload& workload,
                                         const SimulatedNetwork& network, int ranks);

/// Returns the reasons to distrust an answer for this workload as sentences, or "".
[[nodiscard]] std::string doubt_of(const Simulation& simulation, const SimulatedWorkload& workload);

}  // namespace mergewise
