// SPDX-License-Identifier: Apache-2.0
// Fits text to the width of the terminal. Lines are broken only at spaces, and never inside an id
// or a command, so that everything can be copied.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// The width of tables in a pipe or a file.
inline constexpr std::size_t kPipeColumns = 140;

/// Returns COLUMNS, else the width of the terminal on standard output, and at least 80. Returns
/// nullopt for a pipe or a file.
[[nodiscard]] std::optional<std::size_t> detect_terminal_columns();

/// Sets the width that all printers use. Until then they format for a pipe. Call it before any
/// thread starts.
void set_terminal_columns(std::optional<std::size_t> columns);
[[nodiscard]] std::optional<std::size_t> terminal_columns();

/// Returns the terminal's width, or kPipeColumns.
[[nodiscard]] std::size_t output_columns();

/// Wraps one line. The first part has at most `first_width` bytes and the others `width`, unless a
/// single word or command is longer.
[[nodiscard]] std::vector<std::string> wrap_words(std::string_view line, std::size_t first_width,
                                                  std::size_t width);

/// Wraps each line of `text` that is longer than `width`, with a hanging indent.
[[nodiscard]] std::string wrap_lines(std::string_view text, std::size_t width);

/// Wraps the lines that are wider than the terminal. In a pipe they stay whole, for grep.
[[nodiscard]] std::string fit_to_terminal(std::string_view text);

/// Wraps a message to the terminal on standard error. In a log it stays whole, whatever COLUMNS is.
[[nodiscard]] std::string fit_to_standard_error(std::string_view text);

/// Replaces each text that occurs three times or more with a mark such as "[1]". Returns the
/// footnotes that explain the marks, as wrapped lines.
[[nodiscard]] std::string extract_footnotes(std::vector<std::string>& texts);

}  // namespace mergewise
