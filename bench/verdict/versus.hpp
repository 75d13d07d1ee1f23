// SPDX-License-Identifier: Apache-2.0
// Adds the changes against the strategy that --baseline names. The verdict stays against DDP.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// `baseline` is a strategy's id or a row's label, or "" for no change. Each ranked case is
/// compared with it in its own job: with the same compressor, or else uncompressed. Throws
/// InputError if no case has that name.
void add_versus(StrategyVerdict& verdict, const StepEvidence& evidence,
                const std::string& baseline);

/// Throws that error before anything is measured, unless `baseline` is "" or begins with one of
/// these ids.
void check_baseline(const std::string& baseline, const std::vector<std::string>& strategies);

/// Returns the cell of a case's change, such as "-3.7%", "baseline" or "-".
[[nodiscard]] std::string versus_cell(const StrategyVerdict& verdict, std::size_t index);

}  // namespace mergewise
