// SPDX-License-Identifier: Apache-2.0
// Compares the strategy that --baseline names with each rival over all jobs, and lays that out for
// the screen and for Markdown.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <span>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

/// Compares two cases of one job, which may have different compressors.
[[nodiscard]] StepChange change_in_job(const StepEvidence& evidence, const StrategyVerdict& verdict,
                                       std::size_t of, std::size_t over);

/// Each pair has a case of the strategy, and a case of a rival in the same job. It counts only if
/// both have a time, fit into the GPU's memory, and send something.
[[nodiscard]] std::vector<RivalChange> rival_changes(
    const StepEvidence& evidence, const StrategyVerdict& verdict,
    std::span<const std::pair<std::size_t, std::size_t>> pairs);

/// The rivals of the strategy with one compressor.
struct RivalsTable {
  struct Line {
    std::vector<std::string> cells;
    bool is_distrusted = false;
  };

  std::string title;
  std::vector<std::string> header;  ///< The first column is text, and the others are figures.
  std::vector<Line> lines{};
};

/// Returns none without --baseline.
[[nodiscard]] std::vector<RivalsTable> rivals_tables(std::span<const CaseRecord> cases,
                                                     const StrategyVerdict& verdict);

}  // namespace mergewise
