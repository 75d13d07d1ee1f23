// SPDX-License-Identifier: Apache-2.0
// Says before a run that it is valid, but probably not what its user meant.
#pragma once

#include "bench/cli/run/run_arguments.hpp"
#include "bench/config/run_request.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Returns a note if the run sends nothing, although nobody asked for one rank. The result says so
/// too, but only after the whole run.
[[nodiscard]] std::vector<std::string> one_rank_notes(const RunRequest& request,
                                                      const RunConfig& config);

/// Returns a note on a strategy that lacks its compressor.
[[nodiscard]] std::vector<std::string> unusual_case_notes(
    const RunConfig& config, const std::vector<LoadedWorkload>& workloads);

}  // namespace mergewise
