// SPDX-License-Identifier: Apache-2.0
// Implements `mergewise run --launches`, which repeats a run in new processes. This shows
// run-to-run variation from memory layout, scheduling and connections, which more iterations in one
// process cannot reveal.
#pragma once

#include "bench/core/error.hpp"
#include "bench/result/verdict.hpp"

#include <filesystem>
#include <functional>
#include <string>

namespace mergewise {

/// Runs one repetition that writes its results to `directory`, and returns its exit code.
/// `first_result` is empty for the first repetition, whose layer times and batches the others keep.
using Launch = std::function<ExitCode(const std::filesystem::path& directory,
                                      const std::filesystem::path& first_result)>;

/// The format of `report` that prints only the key `verdict`, as this build decides it.
inline constexpr const char* kVerdictFormat = "verdict";

void print_verdict(const StrategyVerdict& verdict);

struct LaunchesOutput {
  std::string format = "table";  ///< or "json", "csv" or "markdown"
  bool report = true;
  bool verbose = false;    ///< The table has its long form.
  std::string baseline{};  ///< a further strategy to print the changes against, or ""
};

/// Runs the repetitions into out/launch-1, out/launch-2, ..., and then pools them. It goes on after
/// a failed case, and stops at a repetition that does not finish. Returns the exit code of the last
/// one that failed.
[[nodiscard]] ExitCode run_launches(int launches, const std::filesystem::path& out,
                                    const LaunchesOutput& output, const Launch& launch);

/// Pools the repetitions that are in `directory` already. Throws InputError unless it has
/// launch-1/result.json, launch-2/result.json and so on, of one benchmark.
void rank_launches(const std::filesystem::path& directory, const LaunchesOutput& output);

/// Prints the launches that a launches.json lists, and writes nothing. Throws InputError.
void print_launches(const std::filesystem::path& file, const LaunchesOutput& output);

}  // namespace mergewise
