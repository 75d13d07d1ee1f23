// SPDX-License-Identifier: Apache-2.0
// Formats the table of each job of a run.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Returns one table for each job. Each compressor's cases have the verdict's order, and those
/// without times come last, with their reason. A remark on all cases, or on all of a table, is made
/// once. Only the tables are fitted to the terminal.
[[nodiscard]] std::string job_tables(std::span<const CaseRecord> cases,
                                     const StrategyVerdict& verdict);

/// Returns the bytes that a rank sends in the ring, relative to those without compression. Returns
/// 0 if the case has no compressor or sends nothing.
[[nodiscard]] double relative_sent_bytes(const CaseRecord& record);

/// Returns the cell of a case in the column "vs DDP".
[[nodiscard]] std::string change_cell(const StrategyVerdict& verdict, std::size_t index);

/// Returns a line on the predicted optimum of a job and compressor, or "" if `optimal` has a row.
[[nodiscard]] std::string optimum_line(std::span<const CaseRecord> cases,
                                       const JobRanking& ranking);

}  // namespace mergewise
