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
  JsonMember document;              ///< the content of launches.json
  std::string text;                 ///< for the terminal
  std::vector<CaseRecord> cases{};  ///< those of the first launch
  StrategyVerdict verdict{};
};

/// `results` are at least two paths that are relative to `directory`. Throws an InputError that
/// names the file if one is unreadable, simulated, a copy of another, or of another config.
[[nodiscard]] PooledLaunches pool_launches(const std::filesystem::path& directory,
                                           const std::vector<std::filesystem::path>& results);

}  // namespace mergewise
