// SPDX-License-Identifier: Apache-2.0
// Runs `mergewise run` on one rank. It connects to the other ranks, measures all cases of a config,
// and writes and prints the result on rank 0.
#pragma once

#include "bench/core/error.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/measure/run/pipeline.hpp"

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// Prints the final result on rank 0, and returns the exit code.
using Conclusion = std::function<ExitCode(const ResultWriter& writer)>;

struct SessionOptions {
  std::filesystem::path out;     ///< directory of result.json and trace.json; used by rank 0 only
  std::string format = "table";  ///< what rank 0 prints at the end
  /// mergewise started the ranks itself, so only one of them prints a failure.
  bool local_launch = false;
  CaseSelector choose{};
  Conclusion conclude{};  ///< replaces the default output
  /// Rank 0 calls this last, after the other ranks have disconnected, with the result file and
  /// `format`.
  std::function<void(const std::filesystem::path&, const std::string&)> afterwards{};
  bool resume = false;  ///< Skips the finished case sets of the result in `out`.
  /// What is known before the ranks start, which add the rest. A result without it cannot be
  /// resumed.
  std::optional<RunSetup> setup{};
  Advisor advisor{};
  /// Says what to do if every job was skipped.
  std::function<std::string(const std::vector<CaseRecord>&)> remedy_for_skipped{};
  std::vector<int> ranks_per_host{};     ///< of the run that is repeated, if it is known
  std::filesystem::path first_result{};  ///< of the first launch, if this is a later one
  bool is_one_of_launches = false;       ///< Standard output then gets only the pooled table.
  bool verbose = false;                  ///< The table has its long form.
  std::string baseline{};                ///< a further strategy to print the changes against, or ""
};

/// Returns ExitCode::kOk if every case is ok or skipped, and ExitCode::kRunFailed otherwise.
[[nodiscard]] ExitCode exit_code_of(const std::vector<CaseRecord>& cases);

/// Runs all cases of the config on this rank. Rank 0 writes and prints. When a rank fails, the
/// process ends from here with one message and exit code 3, since a collective that waits for a
/// dead peer cannot be unwound.
[[nodiscard]] ExitCode run_session(const RunSettings& asked, const RankIdentity& identity,
                                   const Rendezvous& rendezvous, const NetworkOptions& network,
                                   const SessionOptions& options);

}  // namespace mergewise
