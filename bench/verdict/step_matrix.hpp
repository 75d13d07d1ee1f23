// SPDX-License-Identifier: Apache-2.0
// Lays out a run of several models as one table of strategies by jobs, for all its compressors.
#pragma once

#include "bench/result/job_link.hpp"
#include "bench/result/result.hpp"

#include <optional>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// A cell's step and hidden share belong together: compression counts as compute, so the slowest
/// row can hide everything.
struct StepMatrix {
  struct Line {
    std::string label;
    std::string compressor;
    std::vector<std::optional<std::size_t>> cases;  ///< by column; nothing if the job lacks it
  };
  /// What the steps of some jobs can be read against. The figures are by column.
  struct References {
    std::vector<std::string> compressors;  ///< those that share these jobs, in the lines' order
    std::vector<std::optional<Nanoseconds>> compute_alone_ns;
    std::vector<std::optional<double>> ratios;
    /// A case of each job that was fitted to a ratio, for its batch and its link.
    std::vector<std::optional<std::size_t>> fitted;
  };
  std::vector<std::string> columns;    ///< the names of the jobs
  std::vector<Line> lines;             ///< by compressor, and then in the order of their scores
  std::vector<References> references;  ///< Each follows the lines of its last compressor.
};

inline constexpr const char* kComputeAloneLabel = "no communication";

/// Returns whether the cases have hidden shares on several models. A prediction must be that of a
/// run, with one job for each model.
[[nodiscard]] bool has_step_matrix(std::span<const CaseRecord> cases,
                                   const StrategyVerdict& verdict);

/// A row that says how the jobs were fitted to their ratios.
struct FittedRow {
  const char* label;
  std::vector<std::string> cells{};  ///< by column; "-" for a job without the figure
};

/// Leaves out a row that no job has a figure for.
[[nodiscard]] std::vector<FittedRow> fitted_rows(std::span<const CaseRecord> cases,
                                                 const Profiles& profiles,
                                                 const StepMatrix::References& references);

[[nodiscard]] StepMatrix step_matrix(std::span<const CaseRecord> cases,
                                     const StrategyVerdict& verdict);

}  // namespace mergewise
