// SPDX-License-Identifier: Apache-2.0
// Formats the result's verdicts for a table of `mergewise run`.
#pragma once

#include "bench/measure/result/comparisons.hpp"

#include <cstddef>
#include <span>
#include <string>

namespace mergewise {

/// Whole lines to print around a table. Either part may be empty.
struct TableVerdict {
  std::string above;  ///< why the times cannot be trusted, or cannot be ranked
  std::string below;  ///< the plans that uncertain costs change
};

/// The table shows the cases [begin, end). `comparisons` are those of all `cases`.
[[nodiscard]] TableVerdict table_verdict(std::span<const CaseRecord> cases,
                                         std::span<const PlanComparison> comparisons,
                                         std::size_t begin, std::size_t end);

}  // namespace mergewise
