// SPDX-License-Identifier: Apache-2.0
// Keeps the pooled launches of an earlier run when another run takes their directory.
#pragma once

#include <filesystem>
#include <string>

namespace mergewise {

/// Replaces the launches.json at `file` with `text`. An older one that differs is backed up with a
/// timestamp, and so is its page. The backup names the timestamped results of its own launches, so
/// it still opens. Returns its path, or an empty one. Throws BackendError.
[[nodiscard]] std::filesystem::path replace_launches_file(const std::filesystem::path& file,
                                                          const std::string& text);

}  // namespace mergewise
