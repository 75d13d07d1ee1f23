// SPDX-License-Identifier: Apache-2.0
// Formats what `run`, `recommend` and `rank` print about measured cases. Each warning stands once,
// at the end, where it cannot scroll away.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Returns a table for each job. Always print run_summary() too, which has the warnings.
[[nodiscard]] std::string run_tables(std::span<const CaseRecord> cases,
                                     const StrategyVerdict& verdict);

/// Returns the closing list and the warnings. For several jobs, they follow the table of strategies
/// by jobs and the scores. The text ends with an empty line unless it is "".
[[nodiscard]] std::string run_summary(std::span<const CaseRecord> cases,
                                      const StrategyVerdict& verdict);

/// Returns the tables, warnings and headlines of a verdict over several launches. `launches` has
/// the cases of each.
[[nodiscard]] std::string pooled_summary(std::span<const std::span<const CaseRecord>> launches,
                                         const StrategyVerdict& verdict);

}  // namespace mergewise
