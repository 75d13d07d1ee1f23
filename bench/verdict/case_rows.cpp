// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/case_rows.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/verdict/baseline.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/job_tables.hpp"

#include <fmt/format.h>

#include <cctype>
#include <cmath>

namespace mergewise {
namespace {

using RowCells = std::vector<std::pair<const char*, std::string>>;

struct CaseRow {
  const CaseRecord& record;
  const JobRanking& ranking;
  std::size_t index;
  std::string label;
  std::optional<Nanoseconds> step_ns{};
  std::optional<Interval> interval_ns{};
  /// Pooled launches have neither, because `record` is only the first launch's.
  std::optional<Nanoseconds> predicted_ns{};
  std::optional<double> hidden{};
};

void add_row_times(CaseRow& row, VerdictBasis basis) {
  const CaseRecord& record = row.record;
  if (basis == VerdictBasis::kPredicted) {
    row.step_ns = row.predicted_ns = record.predicted_ns;
    if (const Timeline& step = record.predicted; step.comm_busy_ns > 0)
      row.hidden = std::max(0.0, 1 - step.exposed_ns / step.comm_busy_ns);
  } else if (basis == VerdictBasis::kMeasured && is_timed(record)) {
    row.step_ns = record.summary.value().median;
    row.predicted_ns = record.predicted_ns;
    if (const auto& parts = record.breakdown; parts && parts->busy_ns > 0)
      row.hidden = parts->hidden_ns / parts->busy_ns;
  }
  if (const RankedCase* const ranked = row.ranking.row_of(row.index)) {
    row.step_ns = ranked->step_ns;
    row.interval_ns = ranked->interval_ns;
  }
}

// A spreadsheet would take such a text for a formula, a number or a date. Where the comma is the
// decimal mark, it also begins a new cell after each semicolon.
std::string csv_text(const std::string& text) {
  constexpr std::string_view kFormula = "=+-@";
  std::string cell;
  bool begins_cell = true;
  for (const char c : excerpt(text, SIZE_MAX)) {
    if (begins_cell && kFormula.find(c) != std::string_view::npos) cell += '\'';
    begins_cell = c == ';' || (begins_cell && c == ' ');
    cell += c == '"' ? std::string(2, c) : std::string(1, c);
  }
  if (!cell.empty() && cell.find_first_not_of("0123456789.,:/eE+%-") == std::string::npos)
    cell.insert(0, "'");
  return cell.find_first_of(",\"") == std::string::npos ? cell : '"' + cell + '"';
}

std::string csv_number(std::optional<double> value) {
  return value && std::isfinite(*value) ? fmt::format("{}", *value) : "";
}

RowCells csv_cells(const CaseRow& row, const StrategyVerdict& verdict) {
  const CaseRecord& record = row.record;
  const RankedCase* const ranked = row.ranking.row_of(row.index);
  const StepChange* const change = ranked != nullptr && ranked->change ? &*ranked->change : nullptr;
  const bool is_baseline = row.index == row.ranking.baseline;
  const auto ends = [](const std::optional<Interval>& interval) {
    return interval ? std::pair(csv_number(interval->low), csv_number(interval->high))
                    : std::pair<std::string, std::string>();
  };
  const auto steps = ends(row.interval_ns);
  const auto changes = ends(change != nullptr ? change->interval : std::nullopt);
  const double gbps = record.link ? record.link->gbps : record.gbps;
  return {
      {"case", std::to_string(row.index)},
      {"job", std::to_string(row.ranking.job)},
      {"workload", csv_text(record.workload)},
      {"batch", std::to_string(record.batch)},
      {"requested_comm_ratio", csv_number(requested_ratio(record.ratio_fit))},
      {"accelerator", csv_text(record.accelerator)},
      {"cluster", csv_text(record.cluster)},
      {"network_gbps", gbps > 0 ? csv_number(gbps) : ""},
      {"ranks", std::to_string(record.ranks)},
      {"compressor", csv_text(record.compressor)},
      {"strategy", csv_text(record.strategy)},
      {"label", csv_text(row.label)},
      {"sweep", csv_text(record.sweep)},
      {"simulated", verdict.basis == VerdictBasis::kPredicted ? "True" : "False"},
      {"launches", std::to_string(verdict.launches)},
      {"status", name_of(record.status)},
      {"groups", record.plan.groups.empty() ? "" : std::to_string(record.plan.ends().size())},
      {"place", ranked != nullptr ? std::to_string(ranked->place) : ""},
      {"step_ns", csv_number(row.step_ns)},
      {"step_low_ns", steps.first},
      {"step_high_ns", steps.second},
      {"change_fraction", change != nullptr ? csv_number(change->value) : (is_baseline ? "0" : "")},
      {"change_low_fraction", changes.first},
      {"change_high_fraction", changes.second},
      {"change_verdict",
       change != nullptr ? name_of(change->ordering) : (is_baseline ? "baseline" : "")},
      {"hidden_fraction", csv_number(row.hidden)},
      {"predicted_ns", csv_number(row.predicted_ns)},
      {"needs", name_of(record.needs)},
      {"flags", csv_text(join(record.flags, " "))},
      {"reason", csv_text(record.reason)}};
}

// An underscore inside a word starts no emphasis, so names stay readable as plain text.
std::string markdown_text(const std::string& text) {
  const std::string shown = excerpt(text, SIZE_MAX);
  const auto is_letter = [&](std::size_t at) {
    return at < shown.size() && std::isalnum(static_cast<unsigned char>(shown[at])) != 0;
  };
  std::string cell;
  for (std::size_t i = 0; i < shown.size(); ++i) {
    if (std::string_view("\\`*[]<>|&~$").find(shown[i]) != std::string_view::npos ||
        (shown[i] == '_' && !(i > 0 && is_letter(i - 1) && is_letter(i + 1))))
      cell += '\\';
    cell += shown[i];
  }
  return cell;
}

RowCells markdown_cells(const CaseRow& row, const StrategyVerdict& verdict) {
  const CaseRecord& record = row.record;
  const auto in_ms = [](Nanoseconds time) { return fixed(time / 1e6, time < 1e7 ? 3 : 1); };
  std::string step = row.step_ns ? in_ms(*row.step_ns) : "-";
  if (row.interval_ns)
    step += fmt::format(" ({} to {})", in_ms(row.interval_ns->low), in_ms(row.interval_ns->high));
  std::string change = change_cell(verdict, row.index);
  if (change == "-" && !row.ranking.baseline && row.ranking.row_of(row.index) != nullptr)
    change =
        change_text(row.step_ns.value() / row.ranking.rows[0].step_ns - 1) + " over the fastest";
  std::vector<std::string> remarks = record.flags;
  std::ranges::move(plan_remarks(record), std::back_inserter(remarks));
  if (!record.sweep.empty()) remarks.push_back("NCCL: " + record.sweep);
  if (record.status != CaseStatus::kOk)
    remarks.push_back(fmt::format("{}: {}", name_of(record.status), record.reason));
  const bool predicted = verdict.basis == VerdictBasis::kPredicted;
  return {{"job", markdown_text(setting_label(record))},
          {"compressor", markdown_text(record.compressor)},
          {"strategy", markdown_text(row.label)},
          {"buckets", record.plan.groups.empty() ? "-" : std::to_string(record.plan.ends().size())},
          {predicted ? "predicted step in ms" : "step in ms (95 % interval)", step},
          {"against DDP's default", change},
          {"hidden", row.hidden ? percent_text(*row.hidden, 0) : "-"},
          {"remarks", markdown_text(join(remarks))}};
}

}  // namespace

std::string case_rows(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                      const std::string& format) {
  const bool is_csv = format == "csv";
  std::string text;
  const auto add_line = [&](const std::vector<std::string>& cells) {
    text += is_csv ? join(cells, ",") + "\n" : "| " + join(cells, " | ") + " |\n";
  };
  for (const JobRanking& ranking : verdict.rankings) {
    const std::size_t first = ranking.cases.front();
    const std::vector<std::string> labels =
        strategy_labels(cases.subspan(first, ranking.cases.size()));
    for (const std::size_t index : is_csv ? ranking.cases : cases_in_table_order(ranking)) {
      CaseRow row{cases[index], ranking, index, labels[index - first]};
      add_row_times(row, verdict.basis);
      std::vector<std::string> header;
      std::vector<std::string> cells;
      for (auto& [name, cell] : (is_csv ? csv_cells : markdown_cells)(row, verdict)) {
        header.emplace_back(name);
        cells.push_back(std::move(cell));
      }
      if (text.empty()) {
        add_line(header);
        if (!is_csv) add_line(std::vector<std::string>(header.size(), "---"));
      }
      add_line(cells);
    }
  }
  return text;
}

}  // namespace mergewise
