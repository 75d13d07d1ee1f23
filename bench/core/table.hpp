// SPDX-License-Identifier: Apache-2.0
// Formats plain-text tables for the terminal.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// Says how the last column of a table is fitted to the terminal.
enum class LastColumn {
  kPlain,
  kRemarks,  ///< A long cell moves below its row, or into a footnote if many rows have it.
  kFormula,  ///< It ends a formula that spans the row, so the table is neither wrapped nor split.
};

/// Formats a table whose columns are padded to their widest cell. The first `left_columns` are
/// left-aligned and the others right-aligned. Lines have no trailing spaces.
/// To fit output_columns(), headings and long texts are wrapped, but no word is cut. Columns that
/// still do not fit continue in another table, which repeats the names of the rows.
[[nodiscard]] std::string format_table(const std::vector<std::string>& header,
                                       const std::vector<std::vector<std::string>>& rows,
                                       std::size_t left_columns = 1,
                                       LastColumn last_column = LastColumn::kPlain);

/// Wraps a sentence into lines of at most output_columns(). Each line ends with a newline.
[[nodiscard]] std::string wrapped_line(std::string_view text);

}  // namespace mergewise
