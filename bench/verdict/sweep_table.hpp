// SPDX-License-Identifier: Apache-2.0
// Formats the terminal tables of an NCCL sweep, which show the compute slowdown and the iteration
// time for each setting.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Returns a table for each strategy of one case set, or "" without a sweep.
[[nodiscard]] std::string sweep_tables(std::span<const CaseRecord> set,
                                       std::span<const CaseRow> rows);

/// Returns the cases of each strategy that ran with several settings.
[[nodiscard]] std::vector<CaseList> nccl_sweeps(std::span<const CaseRecord> cases,
                                                const StrategyVerdict& verdict);

/// Returns a sentence on which setting of a sweep has the shortest step.
[[nodiscard]] std::string best_setting_text(std::span<const CaseRecord> cases,
                                            const CaseList& sweep);

}  // namespace mergewise
