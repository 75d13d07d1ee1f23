// SPDX-License-Identifier: Apache-2.0
#include "bench/core/table.hpp"

#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <set>
#include <span>
#include <utility>

namespace mergewise {
namespace {

constexpr std::size_t kGap = 2;     // between two columns
constexpr std::size_t kIndent = 4;  // of a continuation line
constexpr std::size_t kNarrowestText = 16;
constexpr std::size_t kWidestNumber = 28;  // including its confidence interval
constexpr double kWeightOfNames = 1e9;
constexpr double kNever = std::numeric_limits<double>::infinity();

struct TableColumn {
  std::vector<std::string> cells;  // The first is the heading.
  bool left = false;
  LastColumn kind = LastColumn::kPlain;
  std::size_t width = 0;      // as it is printed; at first that of the widest cell
  std::size_t body = 0;       // with the heading wrapped
  std::size_t narrowest = 0;  // with long texts wrapped too

  void measure() {
    width = body = narrowest = 0;
    for (const std::string& cell : cells) {
      const bool is_heading = &cell == &cells.front();
      const std::size_t least = is_heading ? 0 : left ? kNarrowestText : kWidestNumber;
      if (cell.size() > narrowest) {
        for (const std::string& line : wrap_words(cell, least, least)) {
          narrowest = std::max(narrowest, line.size());
        }
      }
      width = std::max(width, cell.size());
      body = std::max(body, is_heading ? narrowest : cell.size());
    }
    // A word that is wider than a line overflows its own row, and does not widen the others.
    if (narrowest > output_columns()) narrowest = body = width = output_columns() / 2;
  }
};

using TableColumns = std::vector<TableColumn>;

std::size_t total_of(std::span<const TableColumn> columns, std::size_t TableColumn::* size) {
  std::size_t total = 0;
  for (const TableColumn& column : columns) total += column.*size + kGap;
  return total - std::min(total, kGap);
}

// Removes the remarks that do not fit into the last column, and returns them by row.
std::vector<std::string> take_long_remarks(TableColumns& columns) {
  TableColumn& remarks = columns.back();
  const auto room_beside = [&](std::size_t TableColumn::* size) {
    const std::size_t used = total_of(std::span(columns).first(columns.size() - 1), size) + kGap;
    return output_columns() - std::min(used, output_columns());
  };
  std::size_t room = room_beside(&TableColumn::width);
  if (room < kNarrowestText) room = std::max(room_beside(&TableColumn::body), remarks.narrowest);
  std::vector<std::string> taken(remarks.cells.size());
  for (std::size_t row = 1; row < taken.size(); ++row) {
    if (remarks.cells[row].size() > room) std::swap(taken[row], remarks.cells[row]);
  }
  return taken;
}

// Wide columns with few long cells are narrowed first. The first column is narrowed last, because
// people search for the row names in it.
void narrow_to_fit(TableColumns& columns) {
  const auto harm = [&](const TableColumn& column) {
    if (column.width <= column.narrowest) return kNever;
    const auto wrapped =
        std::count_if(column.cells.begin() + 1, column.cells.end(),
                      [&](const std::string& cell) { return cell.size() >= column.width; });
    const auto width = static_cast<double>(column.width);
    return (&column == columns.data() ? kWeightOfNames : 1) * static_cast<double>(wrapped) /
           (width * width);
  };
  std::vector<double> harms;
  for (const TableColumn& column : columns) harms.push_back(harm(column));
  while (total_of(columns, &TableColumn::width) > output_columns()) {
    const auto least = std::ranges::min_element(harms);
    if (*least == kNever) break;
    TableColumn& column = columns[static_cast<std::size_t>(least - harms.begin())];
    column.width = std::min(column.width - 1, output_columns());
    *least = harm(column);
  }
  // As a last resort, the longest row names get lines of their own.
  const std::size_t others = total_of(columns, &TableColumn::width) - columns.front().width;
  if (others + kNarrowestText <= output_columns()) {
    columns.front().width = std::min(columns.front().width, output_columns() - others);
  }
}

std::string row_text(const TableColumns& columns, std::size_t row) {
  std::vector<std::vector<std::string>> cells;
  std::size_t height = 1;
  for (const TableColumn& column : columns) {
    cells.push_back(wrap_words(column.cells[row], column.width, column.width));
    height = std::max(height, cells.back().size());
  }
  std::string text;
  const auto overflows = [&](const std::string& part) { return part.size() > columns[0].width; };
  if (columns.size() > 1 && std::ranges::any_of(cells[0], overflows)) {
    text = join(std::exchange(cells[0], {}), "\n") + "\n";
  }
  for (std::size_t part = 0; part < height; ++part) {
    std::string line;
    for (std::size_t i = 0; i < cells.size(); ++i) {
      cells[i].resize(height);
      if (i > 0) line.append(kGap, ' ');
      line += columns[i].left ? fmt::format("{:<{}}", cells[i][part], columns[i].width)
                              : fmt::format("{:>{}}", cells[i][part], columns[i].width);
    }
    line.erase(line.find_last_not_of(' ') + 1);
    text += line + "\n";
  }
  return text;
}

// The first `repeated` columns were printed before, so a row with nothing else is left out.
std::string table_text(TableColumns columns, std::size_t repeated) {
  std::vector<std::string> below(columns.front().cells.size());
  std::string footnotes;
  if (columns.back().kind == LastColumn::kRemarks) {
    const std::vector<std::string> whole = below = take_long_remarks(columns);
    footnotes = extract_footnotes(below);
    for (std::size_t row = 0; row < below.size(); ++row) {
      if (below[row] != whole[row]) std::swap(below[row], columns.back().cells[row]);
    }
    columns.back().measure();
    columns.back().narrowest = columns.back().width;
  }
  if (columns.back().kind != LastColumn::kFormula) narrow_to_fit(columns);
  std::string text;
  for (std::size_t row = 0; row < below.size(); ++row) {
    const auto is_empty = [&](const TableColumn& column) { return column.cells[row].empty(); };
    const auto others = std::span(columns).subspan(repeated);
    if (repeated > 0 && below[row].empty() && std::ranges::all_of(others, is_empty)) continue;
    text += row_text(columns, row);
    if (below[row].empty()) continue;
    const std::size_t room = output_columns() - kIndent;
    for (const std::string& line : wrap_words(below[row], room, room)) {
      text += std::string(kIndent, ' ') + line + "\n";
    }
  }
  return text + footnotes;
}

// Counts the leading columns that name a row: as few as tell the most rows apart, and leave room.
std::size_t count_name_columns(const TableColumns& columns) {
  std::vector<std::string> names(columns.front().cells.size());
  std::size_t count = 1;
  std::size_t most = 0;
  for (std::size_t next = 1; next < columns.size() && columns[next - 1].left; ++next) {
    const std::size_t used = total_of(std::span(columns).first(next), &TableColumn::narrowest);
    if (3 * used > 2 * output_columns()) break;
    for (std::size_t row = 0; row < names.size(); ++row) {
      if (!columns.front().cells[row].empty()) names[row] += columns[next - 1].cells[row] + "\n";
    }
    const std::size_t distinct = std::set(names.begin(), names.end()).size();
    if (distinct > most) count = next;
    most = std::max(most, distinct);
  }
  return count;
}

// Returns the end of each part of a table that is split into parts of at most `limit`.
std::vector<std::size_t> ends_of_parts(const TableColumns& columns, std::size_t names,
                                       std::size_t limit) {
  const std::size_t start = total_of(std::span(columns).first(names), &TableColumn::narrowest);
  std::vector<std::size_t> ends;
  std::size_t used = start;
  for (std::size_t i = names; i < columns.size(); ++i) {
    if (i > names && used + kGap + columns[i].narrowest > limit) {
      ends.push_back(i);
      used = start;
    }
    used += kGap + columns[i].narrowest;
  }
  ends.push_back(columns.size());
  return ends;
}

std::string split_table_text(const TableColumns& columns) {
  const std::size_t names = count_name_columns(columns);
  // The lowest limit that needs no more parts makes them equally wide.
  std::size_t limit = output_columns();
  const std::size_t parts = ends_of_parts(columns, names, limit).size();
  while (limit > 0 && ends_of_parts(columns, names, limit - 1).size() == parts) --limit;
  std::vector<std::string> texts;
  std::size_t begin = names;
  for (const std::size_t end : ends_of_parts(columns, names, limit)) {
    TableColumns part;
    for (std::size_t i = 0; i < end; ++i) {
      if (i < names || i >= begin) part.push_back(columns[i]);
    }
    texts.push_back(table_text(std::move(part), texts.empty() ? 0 : names));
    begin = end;
  }
  return join(texts, "\n");
}

}  // namespace

std::string format_table(const std::vector<std::string>& header,
                         const std::vector<std::vector<std::string>>& rows,
                         std::size_t left_columns, LastColumn last_column) {
  if (header.empty()) return "";
  TableColumns columns;
  for (std::size_t i = 0; i < header.size(); ++i) {
    TableColumn& column = columns.emplace_back(TableColumn{{header[i]}, i < left_columns});
    for (const auto& row : rows) column.cells.push_back(i < row.size() ? row[i] : "");
    column.measure();
  }
  TableColumn& last = columns.back();
  last.kind = last_column;
  if (last_column == LastColumn::kRemarks && columns.size() > 1) {
    last.narrowest = header.back().size();
    const bool unused = std::ranges::count(last.cells, "") == std::ssize(rows);
    if (unused && total_of(columns, &TableColumn::width) > output_columns()) columns.pop_back();
  }
  const bool fits = total_of(columns, &TableColumn::narrowest) <= output_columns();
  return fits || last_column == LastColumn::kFormula ? table_text(std::move(columns), 0)
                                                     : split_table_text(columns);
}

std::string wrapped_line(std::string_view text) {
  const std::size_t width = output_columns();
  return join(wrap_words(text, width, width - kIndent), "\n" + std::string(kIndent, ' ')) + "\n";
}

}  // namespace mergewise
