// SPDX-License-Identifier: Apache-2.0
// Hands the planned cases of a set to the plan benchmark, and shows its progress.
#pragma once

#include "bench/measure/run/budget.hpp"
#include "bench/measure/run/testbed.hpp"

namespace mergewise {

/// Returns a case for each planned strategy. `range` begins their names in profilers, and `swept`
/// has a replay for each setting of `nccl_sweep`.
[[nodiscard]] std::vector<BenchmarkCase> benchmark_cases(const PlannedSet& set,
                                                         const std::string& range,
                                                         const std::vector<Replay>& swept = {});

/// Returns how the config and the budget have these cases timed on this replay.
[[nodiscard]] BenchmarkSettings benchmark_settings(const RunSettings& run, const PlannedSet& set,
                                                   const Replay& replay, const Budget& budget);

/// Times the cases in interleaved rounds. `so_far` is called after every block.
/// All ranks must call this. Throws StoppedBySignal, and what benchmark_plans() throws.
[[nodiscard]] Samples benchmark_set(Testbed& testbed, const PlannedSet& set, const Replay& replay,
                                    const std::vector<Replay>& swept, const Budget& budget,
                                    const std::function<void(const BenchmarkResult&)>& so_far);

}  // namespace mergewise
