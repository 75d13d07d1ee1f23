// SPDX-License-Identifier: Apache-2.0
// Defines the tables of a screen, which are never split, so that a row stays on one line.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace mergewise {

/// A word of a table that the legend explains. The legend has this order.
enum class Term {
  kRatio,
  kRatioOfCompressed,
  kStep,
  kCorrectedStep,
  kStepOfLaunches,
  kScore,
  kScoreInterval,
  kScoreIntervalOfLaunches,
  kPredictedScore,
  kPlace,
  kEfficiency,
  kRunning,
  kLowerEnd,
  kSpeedup,
  kChangeOfLeader,
  kRival,
  kHidden,
  kSlowedShare,
  kUncertainShare,
  kAdded,
  kSlowdown,
  kBar,
};

/// What a strategy asks of a training.
enum class Footnote {
  kNoClipping,
  kDeferUpdates,
  kOtherRuntime,
  kMixedPrecision,
  kBatchNorms,
  kFurtherOptions
};

/// Numbers the footnotes of one screen from 1, in the order in which they are first marked.
class FootnoteNumbers {
 public:
  /// Returns marks such as "[1] [2]", and gives each new footnote the next number.
  std::string mark(const std::set<Footnote>& footnotes);
  [[nodiscard]] const std::vector<Footnote>& in_order() const { return marked_; }

 private:
  std::vector<Footnote> marked_;
};

/// Either or both may end a cell of a column with Term::kHidden. The last one stands in the gap
/// behind that column.
inline constexpr char kSlowedShareMark = '*';
inline constexpr char kUncertainShareMark = '?';

struct ScreenColumn {
  enum class Kind {
    kText,      ///< left-aligned, and wrapped if the terminal is narrow
    kFigure,    ///< right-aligned
    kOptional,  ///< a figure that a narrow terminal leaves out, the rightmost first
  };
  std::string heading;  ///< It may have line breaks.
  Kind kind = Kind::kFigure;
  std::vector<Term> terms{};
};

/// The parts of a step, as fractions of the longest bar. A longer step is cut off.
struct StepBar {
  double step = 0;
  double compute = 0;
  double hidden = 0;  ///< the part of `compute` that communication overlaps
};

struct ScreenRow {
  std::vector<std::string> cells;  ///< one for each column, or only the first
  std::optional<StepBar> bar{};
  bool is_distrusted = false;
  std::set<Footnote> footnotes{};
  std::string remark{};  ///< why its case is not ok
};

struct RowGroup {
  std::string heading{};
  std::vector<ScreenRow> rows{};
};

struct ScreenTable {
  std::string title{};
  std::vector<ScreenColumn> columns{};
  std::vector<RowGroup> groups{};  ///< An empty line separates them.
};

struct PrintedTable {
  std::string text;
  std::set<Term> terms{};       ///< of the columns that fitted
  FootnoteNumbers footnotes{};  ///< the given ones, and the table's
};

[[nodiscard]] FootnoteNumbers number_footnotes(const std::vector<ScreenTable>& tables);

/// Returns whether the table needs no word to be cut at this width.
[[nodiscard]] bool fits(const ScreenTable& table, std::size_t width);

/// To fit `width`, this drops the bars, then the optional columns, and then wraps the texts.
[[nodiscard]] PrintedTable print_table(const ScreenTable& table, std::size_t width,
                                       FootnoteNumbers numbers = {});

}  // namespace mergewise
