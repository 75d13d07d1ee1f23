// SPDX-License-Identifier: Apache-2.0
// Derives how each case scales: its efficiency, its speed-up and its samples per second.
#pragma once

#include "bench/verdict/step_evidence.hpp"

namespace mergewise {

/// Sets these figures in the rows, of which there is one for each case. The efficiency is the step
/// of one rank divided by the case's own. That base is the job's uncompressed case on one rank,
/// with DDP's default if there is one. A simulation takes compute alone instead, and so does a run
/// that timed it in every round. Jobs with a ratio get no figure, because each of them is fitted.
void add_scaling(const StepEvidence& evidence, std::span<CaseRow> rows);

}  // namespace mergewise
