// SPDX-License-Identifier: Apache-2.0
// Decides the verdict on the strategies, for `run`, `recommend` and `simulate` alike. It is a pure
// function of the cases.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <filesystem>
#include <span>

namespace mergewise {

[[nodiscard]] StrategyVerdict decide_verdict(const StepEvidence& evidence);

/// Decides on the measured cases of one run.
[[nodiscard]] StrategyVerdict decide_verdict(std::span<const CaseRecord> cases);

/// Returns read_result() with its verdict. Throws DamagedResult, also for a result without cases.
[[nodiscard]] Result read_with_verdict(const std::filesystem::path& file);

}  // namespace mergewise
