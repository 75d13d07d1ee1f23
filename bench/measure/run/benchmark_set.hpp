// SPDX-License-Identifier: Apache-2.0
// Hands the planned cases of a set to the plan benchmark, and shows its progress.
#pragma once

#include "bench/measure/run/budget.hpp"
#include "bench/measure/run/testbed.hpp"

namespace mergewise {

/// `swept` has a replay for each setting of `nccl_sweep`. `so_far` is called after every block.
/// All ranks must call this. Throws StoppedBySignal, and what benchmark_plans() throws.
[[nodiscard]] Samples benchmark_set(Testbed& testbed, const PlannedSet& set, const Replay& replay,
                                    const std::vector<Replay>& swept, const Budget& budget,
                                    const std::function<void(const BenchmarkResult&)>& so_far);

}  // namespace mergewise
