// SPDX-License-Identifier: Apache-2.0
// Fills the screen of a run, or of several launches of one.
#pragma once

#include "bench/screen/case_tables.hpp"
#include "bench/screen/screen.hpp"

namespace mergewise {

/// Fills the tables, the verdict and the warnings. `first` is the result of the evidence's only or
/// first launch.
[[nodiscard]] Screen measured_screen(const Result& first, const StepEvidence& evidence,
                                     const StrategyVerdict& verdict, SkippedCases skipped);

/// Fills the same screen for the prediction of a run on several models, but for its paths and the
/// warnings on costs.
[[nodiscard]] Screen predicted_run_screen(std::span<const CaseRecord> cases,
                                          const StrategyVerdict& verdict);

}  // namespace mergewise
