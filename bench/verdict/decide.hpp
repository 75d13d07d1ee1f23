// SPDX-License-Identifier: Apache-2.0
// Decides the verdict on the strategies, for `run`, `recommend` and `simulate` alike. It is a pure
// function of the cases.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <span>

namespace mergewise {

[[nodiscard]] StrategyVerdict decide_verdict(const StepEvidence& evidence);

/// Decides on the measured cases of one run.
[[nodiscard]] StrategyVerdict decide_verdict(std::span<const CaseRecord> cases);

}  // namespace mergewise
