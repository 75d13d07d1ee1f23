// SPDX-License-Identifier: Apache-2.0
#include "bench/papers/reproduction.hpp"

#include "bench/core/error.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/core/version.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <cmath>
#include <map>

namespace mergewise {
namespace {

using nlohmann::json;

json to_json(const Cell& cell) {
  if (const auto* word = std::get_if<std::string>(&cell)) return *word;
  if (const auto* number = std::get_if<double>(&cell)) return *number;
  return nullptr;
}

json to_json(const FigureTable& table) {
  json columns = json::array();
  for (const Column& column : table.columns) {
    columns.push_back({{"name", column.name}, {"unit", column.unit}, {"digits", column.digits}});
  }
  json rows = json::array();
  for (const auto& cells : table.rows) {
    MERGEWISE_CHECK(cells.size() == table.columns.size(), "a row has a cell for each column");
    json row = json::array();
    for (const Cell& cell : cells) row.push_back(to_json(cell));
    rows.push_back(std::move(row));
  }
  return {{"title", table.title},
          {"columns", std::move(columns)},
          {"rows", std::move(rows)},
          {"notes", table.notes},
          {"detail", table.detail}};
}

json to_json(const Claim& claim) {
  return {{"what", claim.what},
          {"claimed", claim.claimed},
          {"ours", claim.ours},
          {"difference", claim.difference},
          {"cause", claim.cause},
          {"fitted", claim.fitted},
          {"verdict", name_of(claim.verdict)}};
}

json to_json(const Reproduction& paper) {
  json claims = json::array();
  for (const Claim& claim : paper.claims) claims.push_back(to_json(claim));
  json tables = json::array();
  for (const FigureTable& table : paper.tables) tables.push_back(to_json(table));
  return {{"id", paper.id},
          {"title", paper.title},
          {"source", paper.source},
          {"assumptions", paper.assumptions},
          {"claims", std::move(claims)},
          {"tables", std::move(tables)},
          {"not_run", paper.not_run}};
}

std::string text_of(const Cell& cell, const Column& column) {
  if (const auto* word = std::get_if<std::string>(&cell)) return *word;
  if (const auto* number = std::get_if<double>(&cell)) return fixed(*number, column.digits);
  return "-";
}

// Programs find the columns by name, so JSON keeps the names and only the text has these headings.
std::string heading_of(const Column& column) {
  static const std::map<std::string, std::string> kHeadings{
      {"network", "model"},
      {"box", "node"},
      {"groups", "buckets"},
      {"authors' groups", "authors' buckets"},
      {"fitted groups", "fitted buckets"},
      {"one group", "one bucket"},
      {"over WFBP", "speedup over WFBP"},
      {"over SyncEASGD", "speedup over SyncEASGD"},
      {"over the better", "speedup over both"},
      {"less than layer-wise", "saved against layer-wise"},
      {"less than at once", "saved against all at once"}};
  const auto found = kHeadings.find(column.name);
  const std::string& name = found == kHeadings.end() ? column.name : found->second;
  return column.unit.empty() ? name : fmt::format("{} [{}]", name, column.unit);
}

std::string text_of(const FigureTable& table) {
  std::vector<std::string> header;
  for (const Column& column : table.columns) header.push_back(heading_of(column));
  std::vector<std::vector<std::string>> rows;
  std::size_t words = table.columns.size();  // leading columns without a number align left
  for (const auto& cells : table.rows) {
    MERGEWISE_CHECK(cells.size() == table.columns.size(), "a row has a cell for each column");
    std::vector<std::string> row;
    for (std::size_t i = 0; i < cells.size(); ++i) {
      if (std::holds_alternative<double>(cells[i])) words = std::min(words, i);
      row.push_back(text_of(cells[i], table.columns[i]));
    }
    rows.push_back(std::move(row));
  }
  std::string text = fmt::format("\n{}\n{}", table.title, format_table(header, rows, words));
  for (const std::string& note : table.notes) text += fmt::format("  {}\n", note);
  return text;
}

constexpr const char* kNothingFitted = "nothing";

// Wraps the text in a column to the right of the label.
std::string labeled_lines(const std::string& label, const std::string& text) {
  constexpr std::size_t kIndent = 21;
  const std::size_t room = output_columns() - kIndent;
  return fmt::format("  {:{}}{}\n", label, kIndent - 2,
                     join(wrap_words(text, room, room), "\n" + std::string(kIndent, ' ')));
}

}  // namespace

const char* name_of(ClaimVerdict verdict) {
  switch (verdict) {
    case ClaimVerdict::kReproduced:
      return "reproduced";
    case ClaimVerdict::kPartly:
      return "partly reproduced";
    case ClaimVerdict::kNotReproduced:
      return "not reproduced";
    case ClaimVerdict::kRefuted:
      return "does not hold";
    case ClaimVerdict::kUntested:
      break;
  }
  return "not tested";
}

ClaimVerdict verdict_by_errors(double median_error, double largest_error) {
  if (largest_error <= kReproducedWithin) return ClaimVerdict::kReproduced;
  return median_error <= kReproducedWithin ? ClaimVerdict::kPartly : ClaimVerdict::kNotReproduced;
}

OurResult judge_speed_up(double ours, double claimed) {
  const double error = (ours - 1) / (claimed - 1) - 1;
  const bool agrees = std::abs(error) <= kGainReproducedWithin;
  return {.figure = fmt::format("{:.2f} times as fast", ours),
          .difference = fmt::format("our gain is {:.0f} % {}", 100 * std::abs(error),
                                    error < 0 ? "smaller" : "larger"),
          .verdict = agrees ? ClaimVerdict::kReproduced : ClaimVerdict::kNotReproduced};
}

OurResult untested_convergence() {
  return {.figure = "not tested at the paper's scale",
          .difference = "docs/papers.md has a small experiment",
          .verdict = ClaimVerdict::kUntested};
}

json to_json(const std::vector<Reproduction>& papers) {
  json list = json::array();
  for (const Reproduction& paper : papers) list.push_back(to_json(paper));
  return {
      {"schema", kReproductionSchema}, {"version", MERGEWISE_VERSION}, {"papers", std::move(list)}};
}

std::string text_of(const Reproduction& paper) {
  std::string text = fmt::format("{}\n{}\n", paper.title, paper.source);
  for (const FigureTable& table : paper.tables) {
    if (!table.detail) text += text_of(table);
  }
  if (!paper.assumptions.empty()) text += "\nAssumed:\n";
  for (const std::string& assumption : paper.assumptions) {
    text += fmt::format("  - {}\n", assumption);
  }
  for (const std::string& part : paper.not_run) text += fmt::format("\nNot run: {}\n", part);
  for (const Claim& claim : paper.claims) {
    if (!claim.cause.empty())
      text += fmt::format("\n  {}\n    cause  {}\n", claim.what, claim.cause);
  }
  return wrap_lines(text, output_columns());
}

std::string claims_text(const std::vector<Reproduction>& papers) {
  std::vector<std::string> parts;
  for (const Reproduction& paper : papers) {
    if (paper.claims.empty()) continue;
    std::string text = wrapped_line(paper.title);
    for (const Claim& claim : paper.claims) {
      text += labeled_lines(name_of(claim.verdict), claim.what);
      text += labeled_lines("", fmt::format("claimed: {}; ours: {} ({})", claim.claimed, claim.ours,
                                            claim.difference));
      if (claim.fitted != kNothingFitted)
        text += labeled_lines("", "fitted to their results: " + claim.fitted);
    }
    parts.push_back(std::move(text));
  }
  return join(parts, "\n");
}

}  // namespace mergewise
