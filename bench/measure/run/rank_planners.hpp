// SPDX-License-Identifier: Apache-2.0
// Makes the plans that need the running ranks: those of searches that time their candidates, and
// those of users' commands, which only rank 0 starts.
#pragma once

#include "bench/measure/run/budget.hpp"
#include "bench/measure/run/testbed.hpp"

namespace mergewise {

/// All ranks must use the planners alike, and get the same plans or StoppedBySignal. The arguments
/// must outlive them.
[[nodiscard]] Planners planners_on_ranks(Testbed& testbed, const CaseSet& set, const Replay& replay,
                                         const Budget& budget);

}  // namespace mergewise
