// SPDX-License-Identifier: Apache-2.0
// Formats the result's verdicts for a table of `mergewise run`.
#pragma once

#include "bench/result/comparisons.hpp"

#include <cstddef>
#include <span>
#include <string>

namespace mergewise {

/// Returns lines on why the times of the cases [begin, end) cannot be trusted or ranked, or "".
/// `comparisons` are those of all `cases`.
[[nodiscard]] std::string table_doubts(std::span<const CaseRecord> cases,
                                       std::span<const PlanComparison> comparisons,
                                       std::size_t begin, std::size_t end);

/// Returns one line on all plans that uncertain costs change, or "".
[[nodiscard]] std::string plan_doubts(std::span<const CaseRecord> cases);

}  // namespace mergewise
