// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/screen_table.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <sstream>
#include <utility>

namespace mergewise {
namespace {

using ColumnKind = ScreenColumn::Kind;
using TextLines = std::vector<std::string>;

constexpr std::size_t kColumnGap = 2;
constexpr std::size_t kLongestBar = 24;
constexpr std::size_t kShortestBar = 10;
constexpr std::size_t kWidestHeading = 14;
constexpr std::size_t kGenerousText = 32;  // A longer text is wrapped before a column is dropped.
constexpr std::size_t kLeastText = 8;
constexpr std::size_t kRemarkIndent = 4;

struct PlacedColumn {
  const ScreenColumn* column;
  std::size_t index;
  TextLines heading{};
  std::size_t width = 0;
  std::size_t longest_word = 0;

  [[nodiscard]] bool is_text() const { return column->kind == ColumnKind::kText; }
};

struct TableLayout {
  std::vector<PlacedColumn> columns{};
  std::size_t marks = 0;
  std::size_t bar = 0;

  [[nodiscard]] std::size_t total() const {
    std::size_t sum = (marks > 0 ? marks + kColumnGap : 0) + (bar > 0 ? bar + kColumnGap : 0);
    for (const PlacedColumn& placed : columns) sum += placed.width + kColumnGap;
    return sum - kColumnGap;
  }
};

std::string row_marks(const ScreenRow& row, FootnoteNumbers& numbers) {
  const std::string footnotes = numbers.mark(row.footnotes);
  if (!row.is_distrusted) return footnotes;
  return footnotes.empty() ? "!" : "! " + footnotes;
}

TextLines heading_lines(const std::string& heading) {
  TextLines lines;
  std::istringstream parts(heading);
  for (std::string part; std::getline(parts, part);)
    std::ranges::move(wrap_words(part, kWidestHeading, kWidestHeading), std::back_inserter(lines));
  return lines;
}

bool ends_with_mark(const PlacedColumn& placed, const std::string& cell) {
  return std::ranges::contains(placed.column->terms, Term::kHidden) &&
         (cell.ends_with(kSlowedShareMark) || cell.ends_with(kUncertainShareMark));
}

void make_room(PlacedColumn& placed, std::string cell) {
  if (ends_with_mark(placed, cell)) cell.pop_back();
  placed.width = std::max(placed.width, cell.size());
  for (const std::string& word : wrap_words(cell, 1, 1))
    placed.longest_word = std::max(placed.longest_word, word.size());
}

TableLayout widest_layout(const ScreenTable& table) {
  TableLayout layout;
  for (const ScreenColumn& column : table.columns) {
    PlacedColumn placed{.column = &column, .index = layout.columns.size()};
    placed.heading = heading_lines(column.heading);
    for (const std::string& line : placed.heading) make_room(placed, line);
    layout.columns.push_back(std::move(placed));
  }
  FootnoteNumbers any;  // Every number has one digit.
  for (const RowGroup& group : table.groups) {
    for (const ScreenRow& row : group.rows) {
      for (std::size_t i = 0; i < row.cells.size(); ++i) make_room(layout.columns[i], row.cells[i]);
      layout.marks = std::max(layout.marks, row_marks(row, any).size());
      if (row.bar) layout.bar = kLongestBar;
    }
  }
  return layout;
}

// Takes from the widest text until the table fits, or until every text is at its `least` width.
template <typename Least>
void narrow_texts(TableLayout& layout, std::size_t width, const Least& least) {
  const auto spare = [&](const PlacedColumn& placed) {
    return placed.is_text() && placed.width > least(placed) ? placed.width : 0;
  };
  while (layout.total() > width) {
    PlacedColumn& widest = *std::ranges::max_element(layout.columns, {}, spare);
    if (spare(widest) == 0) return;
    widest.width = std::min(widest.width - 1, std::max(width, least(widest)));
  }
}

TableLayout layout_of_whole_words(const ScreenTable& table, std::size_t width) {
  TableLayout layout = widest_layout(table);
  while (layout.bar > 0 && layout.total() > width)
    layout.bar = layout.bar > kShortestBar ? layout.bar - 1 : 0;
  narrow_texts(layout, width, [](const PlacedColumn& placed) {
    return std::max(placed.longest_word, kGenerousText);
  });
  for (std::size_t i = layout.columns.size(); i-- > 0 && layout.total() > width;) {
    if (layout.columns[i].column->kind == ColumnKind::kOptional)
      layout.columns.erase(layout.columns.begin() + static_cast<std::ptrdiff_t>(i));
  }
  narrow_texts(layout, width, [](const PlacedColumn& placed) { return placed.longest_word; });
  return layout;
}

TextLines cell_lines(const std::string& cell, std::size_t width) {
  TextLines lines;
  for (const std::string& part : wrap_words(cell, width, width)) {
    std::string_view rest = part;
    while (rest.size() > width) {
      std::size_t cut = width;
      while (cut > 1 && utf8_length(rest.substr(cut)) == 0) --cut;
      lines.emplace_back(rest.substr(0, cut));
      rest.remove_prefix(cut);
    }
    lines.emplace_back(rest);
  }
  return lines;
}

std::string bar_text(const StepBar& bar, std::size_t width) {
  const auto length = [&](double share) {
    constexpr double kFarBeyond = 2;
    return static_cast<std::size_t>(
        std::lround(std::clamp(share, 0.0, kFarBeyond) * static_cast<double>(width)));
  };
  const std::size_t step = length(bar.step);
  const std::size_t compute = std::min(length(bar.compute), step);
  const std::size_t hidden = std::min(length(bar.hidden), compute);
  const std::string text = std::string(compute - hidden, '-') + std::string(hidden, '=') +
                           std::string(step - compute, '#');
  return step <= width ? text : text.substr(0, width - 1) + ">";
}

// `ending` follows the first line.
std::string lines_text(const TableLayout& layout, const std::vector<TextLines>& cells,
                       const std::string& ending) {
  std::string text;
  const std::size_t height = std::ranges::max(cells, {}, &TextLines::size).size();
  for (std::size_t part = 0; part < height; ++part) {
    std::string line;
    for (std::size_t i = 0; i < cells.size(); ++i) {
      const PlacedColumn& placed = layout.columns[i];
      const std::string cell = part < cells[i].size() ? cells[i][part] : "";
      const std::size_t mark = ends_with_mark(placed, cell) ? 1 : 0;
      line += placed.is_text() ? fmt::format("{:<{}}", cell, placed.width)
                               : fmt::format("{:>{}}", cell, placed.width + mark);
      line.append(kColumnGap - mark, ' ');
    }
    if (part == 0) line += ending;
    line.erase(line.find_last_not_of(' ') + 1);
    text += line + "\n";
  }
  return text;
}

std::string header_text(const TableLayout& layout) {
  std::vector<TextLines> cells;
  for (const PlacedColumn& placed : layout.columns) {
    TextLines& lines = cells.emplace_back();
    for (const std::string& line : placed.heading)
      std::ranges::move(cell_lines(line, placed.width), std::back_inserter(lines));
  }
  const std::size_t height = std::ranges::max(cells, {}, &TextLines::size).size();
  for (TextLines& lines : cells) lines.insert(lines.begin(), height - lines.size(), "");
  return lines_text(layout, cells, "");
}

std::string screen_row_text(const TableLayout& layout, const ScreenRow& row, std::size_t width,
                            FootnoteNumbers& numbers) {
  std::vector<TextLines> cells;
  for (const PlacedColumn& placed : layout.columns) {
    if (placed.index >= row.cells.size()) continue;
    const std::string& cell = row.cells[placed.index];
    cells.push_back(ends_with_mark(placed, cell) ? TextLines{cell}
                                                 : cell_lines(cell, placed.width));
  }
  const std::size_t room = width - kRemarkIndent;
  const bool has_figures = row.cells.size() > 1;
  const std::size_t first_room = has_figures ? room : width - layout.columns[0].width - kColumnGap;
  TextLines remark = wrap_words(row.remark, first_room, room);
  std::string ending;
  if (!has_figures) {
    ending = std::exchange(remark.front(), "");
  } else if (layout.bar > 0) {
    ending = row.bar ? bar_text(*row.bar, layout.bar) : "";
    ending.resize(layout.bar + kColumnGap, ' ');
  }
  std::string text = lines_text(layout, cells, ending + row_marks(row, numbers));
  for (const std::string& line : remark) {
    if (!line.empty()) text += std::string(kRemarkIndent, ' ') + line + "\n";
  }
  return text;
}

}  // namespace

std::string FootnoteNumbers::mark(const std::set<Footnote>& footnotes) {
  for (const Footnote footnote : footnotes) add_if_new(marked_, footnote);
  std::vector<std::string> marks;
  for (std::size_t i = 0; i < marked_.size(); ++i) {
    if (footnotes.contains(marked_[i])) marks.push_back(fmt::format("[{}]", i + 1));
  }
  return join(marks, " ");
}

FootnoteNumbers number_footnotes(const std::vector<ScreenTable>& tables) {
  FootnoteNumbers numbers;
  for (const ScreenTable& table : tables) {
    for (const RowGroup& group : table.groups) {
      for (const ScreenRow& row : group.rows) numbers.mark(row.footnotes);
    }
  }
  return numbers;
}

bool fits(const ScreenTable& table, std::size_t width) {
  return layout_of_whole_words(table, width).total() <= width;
}

PrintedTable print_table(const ScreenTable& table, std::size_t width, FootnoteNumbers numbers) {
  TableLayout layout = layout_of_whole_words(table, width);
  narrow_texts(layout, width, [](const PlacedColumn&) { return kLeastText; });
  PrintedTable printed{table.title.empty() ? "" : wrap_lines(table.title + "\n", width)};
  printed.text += header_text(layout);
  for (const PlacedColumn& placed : layout.columns)
    printed.terms.insert_range(placed.column->terms);
  if (layout.bar > 0) printed.terms.insert(Term::kBar);
  for (const RowGroup& group : table.groups) {
    if (&group != &table.groups.front()) printed.text += "\n";
    if (!group.heading.empty()) printed.text += wrap_lines(group.heading + "\n", width);
    for (const ScreenRow& row : group.rows) {
      printed.text += screen_row_text(layout, row, width, numbers);
      for (const PlacedColumn& placed : layout.columns) {
        if (placed.index >= row.cells.size()) continue;
        const std::string& cell = row.cells[placed.index];
        if (!ends_with_mark(placed, cell)) continue;
        if (cell.contains(kSlowedShareMark)) printed.terms.insert(Term::kSlowedShare);
        if (cell.contains(kUncertainShareMark)) printed.terms.insert(Term::kUncertainShare);
      }
    }
  }
  printed.footnotes = std::move(numbers);
  return printed;
}

}  // namespace mergewise
