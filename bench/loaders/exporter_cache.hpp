// SPDX-License-Identifier: Apache-2.0
// Caches the exporter's answers in MERGEWISE_CACHE, so that a repeated question starts no Python.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the path with which the exporter answers `request`. An earlier answer holds while its
/// input files are unchanged, for at most `max_age`. `before_asking` is called if there is none.
/// Of several processes with the same request, one asks and the others wait. If the cache cannot be
/// written, a file lasts until this process ends. Throws as ask_exporter() does.
/// `hint` is one more argument for the exporter, which an answer from the cache need not have had.
[[nodiscard]] std::filesystem::path cached_answer(std::vector<std::string> request,
                                                  std::optional<std::chrono::minutes> max_age,
                                                  const std::function<void()>& before_asking,
                                                  const std::string& hint = "");

}  // namespace mergewise
