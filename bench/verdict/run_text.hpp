// SPDX-License-Identifier: Apache-2.0
// Formats what `run`, `recommend` and `rank` print about measured cases. Each warning stands once:
// above the table of a single job, or just before the headline of several.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Returns a table for each job, after the warnings if there is only one job.
[[nodiscard]] std::string run_tables(std::span<const CaseRecord> cases,
                                     const StrategyVerdict& verdict);

/// Returns the headlines. For several jobs, they follow the table of strategies by jobs, the scores
/// and the warnings. The text ends with an empty line unless it is "".
[[nodiscard]] std::string run_summary(std::span<const CaseRecord> cases,
                                      const StrategyVerdict& verdict);

/// Returns the tables, warnings and headlines of a verdict over several launches. `launches` has
/// the cases of each.
[[nodiscard]] std::string pooled_summary(std::span<const std::span<const CaseRecord>> launches,
                                         const StrategyVerdict& verdict);

}  // namespace mergewise
