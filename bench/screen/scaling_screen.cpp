// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/scaling_screen.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/screen/row_marks.hpp"
#include "bench/verdict/rivals.hpp"
#include "bench/verdict/scaling_tables.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

// A network is one column, so that its name stands once above all its numbers of ranks.
class NetworkCells {
 public:
  NetworkCells(const ScalingGrid& grid, std::size_t network) {
    for (const ScalingGrid::Point& point : grid.networks[network].points) {
      ranks_.push_back(std::to_string(point.ranks));
      running_.push_back(std::to_string(point.running_ranks));
      width_ = std::max(width_, ranks_.back().size());
    }
    for (const ScalingGrid::Line& line : grid.lines) {
      for (const std::string& cell : line.cells[network]) width_ = std::max(width_, cell.size());
    }
  }

  [[nodiscard]] std::string of(const std::vector<std::string>& figures) const {
    std::string text;
    for (const std::string& figure : figures)
      text += fmt::format("{:>{}}", figure, width_ + (text.empty() ? 0 : 1));
    return text;
  }
  [[nodiscard]] std::string ranks() const { return of(ranks_); }
  [[nodiscard]] std::string running() const { return of(running_); }

 private:
  std::vector<std::string> ranks_;
  std::vector<std::string> running_;
  std::size_t width_ = 3;
};

// Has the networks from `begin` to before `end`.
ScreenTable grid_table(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                       const ScalingGrid& grid, std::size_t begin, std::size_t end) {
  ScreenColumn first{.heading = grid.has_efficiency ? "efficiency, %" : "samples/s",
                     .kind = ScreenColumn::Kind::kText};
  if (grid.has_efficiency) first.terms.push_back(Term::kEfficiency);
  ScreenTable table{.columns = {first}};
  ScreenRow rates{.cells = {"Gbit/s, latency"}};
  ScreenRow ranks{.cells = {"ranks"}};
  ScreenRow running{.cells = {"running"}};
  bool has_rates = false;
  bool has_stand_ins = false;
  std::vector<NetworkCells> columns;
  for (std::size_t k = begin; k < end; ++k) {
    const ScalingGrid::Network& network = grid.networks[k];
    const NetworkCells& cells = columns.emplace_back(grid, k);
    table.columns.push_back({.heading = network.name});
    rates.cells.push_back(network.rate_and_latency);
    ranks.cells.push_back(cells.ranks());
    running.cells.push_back(cells.running());
    has_rates = has_rates || !network.rate_and_latency.empty();
    for (const ScalingGrid::Point& point : network.points)
      has_stand_ins =
          has_stand_ins || (point.running_ranks > 0 && point.running_ranks < point.ranks);
  }
  table.groups.emplace_back();
  if (has_rates) table.groups.back().rows.push_back(std::move(rates));
  table.groups.back().rows.push_back(std::move(ranks));
  if (has_stand_ins) {
    table.groups.back().rows.push_back(std::move(running));
    table.columns.front().terms.push_back(Term::kRunning);
  }
  std::string compressor = "none";
  for (const ScalingGrid::Line& line : grid.lines) {
    if (std::exchange(compressor, line.compressor) != line.compressor)
      table.groups.push_back(
          {.heading = compressor == "none" ? "uncompressed" : "with " + compressor});
    ScreenRow row{.cells = {line.label},
                  .is_distrusted = is_any_distrusted(verdict, line.cases),
                  .footnotes = footnotes_of(cases, verdict, line.cases)};
    for (std::size_t k = begin; k < end; ++k) {
      row.cells.push_back(columns[k - begin].of(line.cells[k]));
      if (row.cells.back().contains('>')) table.columns.front().terms.push_back(Term::kLowerEnd);
    }
    table.groups.back().rows.push_back(std::move(row));
  }
  return table;
}

ScreenTable leaders_table(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  constexpr std::size_t kTextColumns = 2;
  const ScalingLeaders leaders = scaling_leaders(cases, verdict);
  ScreenTable table;
  for (const std::string& heading : leaders.header) {
    const bool is_text = table.columns.size() < kTextColumns;
    table.columns.push_back(
        {.heading = heading,
         .kind = is_text ? ScreenColumn::Kind::kText : ScreenColumn::Kind::kFigure});
  }
  // A narrow terminal does without the samples per second, and without what the rivals' table has.
  const std::size_t against_ddp = table.columns.size() - (verdict.versus.empty() ? 1 : 2);
  table.columns.back().kind = table.columns[against_ddp - 1].kind = ScreenColumn::Kind::kOptional;
  table.columns[against_ddp].kind = ScreenColumn::Kind::kFigure;
  // The lines above the tables say how many of them ran.
  table.columns.front().heading = counted(leaders.ranks, "rank");
  table.columns.front().terms = {Term::kSpeedup, Term::kChangeOfLeader};
  table.columns.push_back({.heading = "hidden", .terms = {Term::kHidden}});
  if (!leaders.lines.empty()) table.groups.emplace_back();
  for (const ScalingLeaders::Line& line : leaders.lines) {
    const std::span index(&line.index, 1);
    ScreenRow row{.cells = line.cells,
                  .is_distrusted = is_any_distrusted(verdict, index),
                  .footnotes = footnotes_of(cases, verdict, index)};
    row.cells.push_back(hidden_cell(verdict, index));
    table.groups.back().rows.push_back(std::move(row));
  }
  return table;
}

}  // namespace

std::vector<ScreenTable> scaling_screen_tables(std::span<const CaseRecord> cases,
                                               const StrategyVerdict& verdict, std::size_t width) {
  std::vector<ScreenTable> tables;
  const std::vector<ScalingGrid> grids = scaling_grids(cases, verdict);
  for (const ScalingGrid& grid : grids) {
    for (std::size_t begin = 0, end = 0; begin < grid.networks.size(); begin = end) {
      ++end;
      while (end < grid.networks.size() &&
             fits(grid_table(cases, verdict, grid, begin, end + 1), width))
        ++end;
      tables.push_back(grid_table(cases, verdict, grid, begin, end));
      if (grids.size() > 1) tables.back().title = grid.workload + ":";
    }
  }
  tables.push_back(leaders_table(cases, verdict));
  return tables;
}

std::vector<ScreenTable> rivals_screen_tables(std::span<const CaseRecord> cases,
                                              const StrategyVerdict& verdict) {
  const bool has_means =
      std::ranges::any_of(verdict.rivals, [](const RivalChange& row) { return row.jobs > 1; });
  std::vector<ScreenTable> tables;
  for (const RivalsTable& rivals : rivals_tables(cases, verdict)) {
    ScreenTable table{.title = rivals.title};
    for (const std::string& heading : rivals.header) table.columns.push_back({.heading = heading});
    table.columns.front().kind = ScreenColumn::Kind::kText;
    if (has_means) table.columns.front().terms = {Term::kRival};
    RowGroup& group = table.groups.emplace_back();
    for (const RivalsTable::Line& line : rivals.lines)
      group.rows.push_back({.cells = line.cells, .is_distrusted = line.is_distrusted});
    tables.push_back(std::move(table));
  }
  return tables;
}

}  // namespace mergewise
