// SPDX-License-Identifier: Apache-2.0
// Keeps the pooled launches of an earlier run when another run takes their directory.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

/// Prepares the directory of `file`, a launches.json, for a new run that may be stopped at any
/// moment. The `results` in it get timestamped names, by which `file` then lists them. So the older
/// run still opens, and none of its launches can be pooled with a new one. Throws BackendError.
void set_launches_aside(const std::filesystem::path& file,
                        const std::vector<std::filesystem::path>& results);

/// Returns the `listed` results of a launches.json, with the backup of each that another run has
/// replaced. Throws InputError if one has no backup.
[[nodiscard]] std::vector<std::filesystem::path> own_launches(
    const std::filesystem::path& file, std::vector<std::filesystem::path> listed);

/// Replaces the launches.json at `file` with `text`. An older one that differs is backed up with a
/// timestamp, and so is its page. The backup names the timestamped results of its own launches, so
/// it still opens. Returns its path, or an empty one. Throws BackendError.
[[nodiscard]] std::filesystem::path replace_launches_file(const std::filesystem::path& file,
                                                          const std::string& text);

}  // namespace mergewise
