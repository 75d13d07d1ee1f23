// SPDX-License-Identifier: Apache-2.0
// Formats the "Costs:" lines of a run's output. They tell where the communication costs came from,
// and how to pin them so that every run makes the same plans.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/loaders/load_workloads.hpp"
#include "bench/measure/result/result.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Returns complete lines, or "" if nothing was sent or the times are meaningless. `workloads` are
/// the config's workloads, in order. `local` is true if mergewise started the ranks itself.
[[nodiscard]] std::string costs_text(const RunConfig& config,
                                     const std::vector<LoadedWorkload>& workloads,
                                     const Result& result, bool local);

}  // namespace mergewise
