// SPDX-License-Identifier: Apache-2.0
// Reads small text files that may be missing, such as those in /proc and /sys.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

namespace mergewise {

/// Returns the whole text, or nothing if the file cannot be read.
[[nodiscard]] std::optional<std::string> read_text(const std::filesystem::path& file);
/// Returns the first line without its newline, or nothing if it is missing or empty.
[[nodiscard]] std::optional<std::string> read_line(const std::filesystem::path& file);
/// Returns the first line as a number, or nothing if it is not one.
[[nodiscard]] std::optional<double> read_number(const std::filesystem::path& file);

}  // namespace mergewise
