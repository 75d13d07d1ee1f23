// SPDX-License-Identifier: Apache-2.0
// Formats the result of a simulation for the terminal. Every text states that it is simulated.
#pragma once

#include "bench/measure/result/result.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Returns a table for each combination of workload, cluster, number of ranks and compressor. The
/// fastest case comes first, and skipped cases come last, with their reason.
[[nodiscard]] std::string simulated_ranking(const std::vector<CaseRecord>& cases);

/// Summarizes many cases: how often each strategy is the fastest, how far it is from the fastest,
/// where bucketing is slower than no bucketing, and what was skipped.
[[nodiscard]] std::string simulated_summary(const std::vector<CaseRecord>& cases);

/// Says why some scenarios have no time for any strategy. Returns "" if all have one.
[[nodiscard]] std::string skipped_scenarios(const std::vector<CaseRecord>& cases);

/// Names the model, GPU and cluster of one case, and says if it exceeds the GPU's memory or if its
/// costs are modelled or scaled.
[[nodiscard]] std::string simulated_assumptions(const CaseRecord& record);

}  // namespace mergewise
