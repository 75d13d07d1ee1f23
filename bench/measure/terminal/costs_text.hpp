// SPDX-License-Identifier: Apache-2.0
// Formats the "Costs:" lines of a run's output. They tell where the communication costs came from,
// and how to measure the same plans again.
#pragma once

#include "bench/result/result.hpp"

#include <filesystem>
#include <string>

namespace mergewise {

/// Returns complete lines, or "" if nothing was sent or the times are meaningless. `file` is where
/// the result is saved.
[[nodiscard]] std::string costs_text(const Result& result, const std::filesystem::path& file);

}  // namespace mergewise
