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

/// Both return a sentence on what the scores over all jobs leave out, or "".
[[nodiscard]] std::string left_out_of_score_text(std::span<const CaseRecord> cases,
                                                 const StrategyVerdict& verdict,
                                                 const Scores& scores);
[[nodiscard]] std::string missed_ratios_text(std::span<const CaseRecord> cases,
                                             const StrategyVerdict& verdict,
                                             std::span<const Scores> scores);

/// Returns a title and a table of one compressor's scores. Returns "" if
/// there are none, or if DDP's default is the only strategy.
[[nodiscard]] std::string scores_table(std::span<const CaseRecord> cases,
                                       const StrategyVerdict& verdict,
                                       const std::string& compressor);

}  // namespace mergewise
