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

}  // namespace mergewise
