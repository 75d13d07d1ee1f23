// SPDX-License-Identifier: Apache-2.0
// Plain text tables for terminals.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

inline constexpr std::size_t kTerminalColumns = 140;

/// Columns padded to their widest cell; the first `left_columns` align left, the others right. No
/// trailing spaces. To fit kTerminalColumns, a long cell of a last column called "remarks" goes
/// below its row, and the long cells of other columns are wrapped.
[[nodiscard]] std::string format_table(const std::vector<std::string>& header,
                                       const std::vector<std::vector<std::string>>& rows,
                                       std::size_t left_columns = 1);

/// A sentence that goes with a table, in lines of at most kTerminalColumns that end with a newline.
[[nodiscard]] std::string wrapped_line(std::string_view text);

}  // namespace mergewise
