// SPDX-License-Identifier: Apache-2.0
// Implements `mergewise run --launches`, which repeats a run in new processes. This shows
// run-to-run variation from memory layout, scheduling and connections, which more iterations in one
// process cannot reveal.
#pragma once

#include "bench/core/error.hpp"

#include <nlohmann/json_fwd.hpp>

#include <filesystem>
#include <functional>
#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kLaunchesSchema = "mergewise/launches/1";

/// Runs one repetition that writes its results to `directory`, and returns its exit code.
/// `first_result` is empty for the first repetition, whose layer times and batches the others keep.
using Launch = std::function<ExitCode(const std::filesystem::path& directory,
                                      const std::filesystem::path& first_result)>;

/// Runs the repetitions into out/launch-1, out/launch-2, ..., then writes out/launches.json and
/// prints each case's spread across them. Stops at the first repetition that fails, and returns its
/// exit code.
[[nodiscard]] ExitCode run_launches(int launches, const std::filesystem::path& out,
                                    const Launch& launch);

/// Compares result documents of the same config. Returns {schema, launches, cases: [{workload,
/// batch, strategy, options, compressor, ranks, medians_ns, spread}]}. The spread is (largest -
/// smallest) / median of the medians, and is null unless every repetition has a median.
[[nodiscard]] nlohmann::json compare_launches(const std::vector<nlohmann::json>& results);

}  // namespace mergewise
