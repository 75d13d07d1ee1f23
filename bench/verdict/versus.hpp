// SPDX-License-Identifier: Apache-2.0
// Adds the changes against the strategy that --baseline names. The verdict stays against DDP.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// `baseline` is a strategy's id or a row's label, or "" for no change. Each ranked case is
/// compared with it in its own job: with the same compressor, or else uncompressed, or else with
/// the first that it has. This also sets the verdict's `rivals`. Throws InputError if no case has
/// that name.
void add_versus(StrategyVerdict& verdict, const StepEvidence& evidence,
                const std::string& baseline);

/// Throws that error before anything is measured, unless `baseline` is "" or begins with one of
/// these ids.
void check_baseline(const std::string& baseline, const std::vector<std::string>& strategies);

/// Returns a change such as "-3.7 %". A machine-bound step is too long, so the change is "<-3.7 %"
/// or ">-3.7 %" if one of the two is such, and "-" if both are.
[[nodiscard]] std::string bounded_change(const StepChange& change, bool is_bound,
                                         bool is_baseline_bound);

/// Returns the cell of a case's change, "baseline" or "-". It names the baseline's compressor if
/// that is not the case's own: "-40.1 % (uncompressed)".
[[nodiscard]] std::string versus_cell(std::span<const CaseRecord> cases,
                                      const StrategyVerdict& verdict, std::size_t index);

}  // namespace mergewise
