// SPDX-License-Identifier: Apache-2.0
// Formats the cases of a result as CSV or Markdown, with one row for each.
#pragma once

#include "bench/result/result.hpp"

#include <string>

namespace mergewise {

/// Returns whether `--format` asks for one of these two.
[[nodiscard]] inline bool is_row_format(const std::string& format) {
  return format == "csv" || format == "markdown";
}

/// The rows, steps and changes are the verdict's. For pooled launches, `result` is that of the
/// first. The columns of the CSV have the names and units of those in the exported cases.csv.
/// The Markdown of a run with several models ends in its table of strategies by models, and
/// that of a run with several numbers of ranks in its tables of scaling.
[[nodiscard]] std::string case_rows(const Result& result, const StrategyVerdict& verdict,
                                    const std::string& format);

}  // namespace mergewise
