// SPDX-License-Identifier: Apache-2.0
// Formats the tables of a verdict that span several jobs or launches.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Returns a title and a table of one compressor's strategies by jobs. Jobs that do not fit the
/// terminal continue in another table.
[[nodiscard]] std::string strategies_by_jobs(std::span<const CaseRecord> cases,
                                             const StrategyVerdict& verdict,
                                             const std::string& compressor);

/// Returns a title, a table of one compressor's scores, and what they leave out. Returns "" if
/// there are none, or if DDP's default is the only strategy.
[[nodiscard]] std::string scores_table(std::span<const CaseRecord> cases,
                                       const StrategyVerdict& verdict,
                                       const std::string& compressor);

}  // namespace mergewise
