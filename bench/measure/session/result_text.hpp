// SPDX-License-Identifier: Apache-2.0
// Puts a finished run together for the terminal. `run`, `recommend` and `report` all print this.
#pragma once

#include "bench/result/result.hpp"
#include "bench/screen/screen.hpp"

#include <filesystem>
#include <string>

namespace mergewise {

/// Returns the screen without its advice and paths.
[[nodiscard]] Screen result_screen(const Result& result);
/// Does the same for a run that measured only the most promising strategies.
[[nodiscard]] Screen recommendation_screen(const Result& result);

/// Returns what the long form adds to the screen. `advice` and `costs` are whole lines. The latter
/// say where the plans' costs came from.
[[nodiscard]] std::string result_details(const Result& result, const std::string& advice,
                                         const std::string& costs);

/// Returns the shortest path for which `report` finds this result.json or launches.json.
[[nodiscard]] std::filesystem::path report_argument(const std::filesystem::path& file);

}  // namespace mergewise
