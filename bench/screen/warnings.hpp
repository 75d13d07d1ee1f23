// SPDX-License-Identifier: Apache-2.0
// Finds and words the warnings on measured cases.
#pragma once

#include "bench/screen/screen.hpp"
#include "bench/verdict/step_evidence.hpp"

namespace mergewise {

/// `first` is the result of the evidence's only or first launch.
[[nodiscard]] Warnings measured_warnings(const Result& first, const StepEvidence& evidence,
                                         const StrategyVerdict& verdict);

/// Returns a sentence on each job whose ratio is out of reach.
[[nodiscard]] std::string skipped_jobs_text(std::span<const CaseRecord> cases,
                                            const StrategyVerdict& verdict);

/// Returns sentences on the jobs and the strategies that a score lacks, but for skipped jobs.
[[nodiscard]] std::string left_out_of_scores_text(std::span<const CaseRecord> cases,
                                                  const StrategyVerdict& verdict);

}  // namespace mergewise
