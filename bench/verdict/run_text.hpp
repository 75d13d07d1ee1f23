// SPDX-License-Identifier: Apache-2.0
// Formats the details of measured cases, which the long form prints above their screen.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Returns a table for each job, with its predictions and bounds.
[[nodiscard]] std::string run_tables(std::span<const CaseRecord> cases,
                                     const StrategyVerdict& verdict);

/// Returns the whole headlines. For several jobs, they follow the table of strategies by jobs and
/// the scores. The text ends with an empty line unless it is "".
[[nodiscard]] std::string run_summary(std::span<const CaseRecord> cases,
                                      const StrategyVerdict& verdict);

/// Returns the tables and headlines of a verdict over several launches. `cases` are the first
/// one's.
[[nodiscard]] std::string pooled_summary(std::span<const CaseRecord> cases,
                                         const StrategyVerdict& verdict);

}  // namespace mergewise
