// SPDX-License-Identifier: Apache-2.0
// Makes the tables of a screen that have a row for each measured case.
#pragma once

#include "bench/screen/screen_table.hpp"
#include "bench/verdict/step_evidence.hpp"

#include <vector>

namespace mergewise {

/// `recommend` skips most strategies on purpose, so they get no rows.
enum class SkippedCases { kShown, kLeftOut };

/// Returns the step and the overlap of each case, for a verdict on one job.
[[nodiscard]] ScreenTable one_job_table(const StepEvidence& evidence,
                                        const StrategyVerdict& verdict, SkippedCases skipped);

/// Returns a table for each strategy that ran with several settings of NCCL.
[[nodiscard]] std::vector<ScreenTable> nccl_tables(const StepEvidence& evidence,
                                                   const StrategyVerdict& verdict);

/// Returns whether the sums of each case were right, for a run whose times mean nothing.
[[nodiscard]] ScreenTable sums_table(std::span<const CaseRecord> cases,
                                     const StrategyVerdict& verdict);

}  // namespace mergewise
