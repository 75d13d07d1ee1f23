// SPDX-License-Identifier: Apache-2.0
// Reads the results of several launches of one config, and decides one verdict on all of them.
#pragma once

#include "bench/result/result.hpp"

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kLaunchesSchema = "mergewise/launches/1";

struct PooledLaunches {
  JsonMember document;  ///< the content of launches.json
  /// Of each launch, without verdicts of their own. Only the first is sure to have its timelines.
  std::vector<Result> results{};
  StrategyVerdict verdict{};
  std::vector<std::string> notes{};  ///< sentences on unfinished launches, failed cases and fits
};

/// `results` are paths that are relative to `directory`. A launch that lacks its result or its last
/// cases is left out. Throws an InputError that names the file if one is damaged, simulated, a copy
/// of another or of another benchmark, or if fewer than two remain. Launches that one command made
/// have one network, so they need no `check_bandwidth`.
[[nodiscard]] PooledLaunches pool_launches(const std::filesystem::path& directory,
                                           const std::vector<std::filesystem::path>& results,
                                           bool check_bandwidth);

}  // namespace mergewise
