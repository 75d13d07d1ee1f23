// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/case_rows.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/job_tables.hpp"
#include "bench/verdict/rivals.hpp"
#include "bench/verdict/scaling_tables.hpp"
#include "bench/verdict/step_matrix.hpp"
#include "bench/verdict/versus.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cctype>
#include <cmath>
#include <set>

namespace mergewise {
namespace {

using RowCells = std::vector<std::pair<std::string, std::string>>;

struct PrintedCase {
  const CaseRecord& record;
  const CaseRow& row;
  const JobRanking& ranking;
  std::size_t index;
};

// Pooled launches have none, because `record` is only the first launch's.
std::optional<Nanoseconds> predicted_step(const PrintedCase& own, VerdictBasis basis) {
  const bool has_one = basis != VerdictBasis::kLaunches && own.row.step_ns.value;
  return has_one ? own.record.predicted.step_ns : std::nullopt;
}

// A spreadsheet would take such a text for a formula, a number or a date. Where the comma is the
// decimal mark, it also begins a new cell after each semicolon.
std::string csv_text(const std::string& text) {
  constexpr std::string_view kFormula = "=+-@";
  std::string cell;
  bool begins_cell = true;
  for (const char c : excerpt(text, SIZE_MAX)) {
    if (begins_cell && kFormula.contains(c)) cell += '\'';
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

std::pair<std::string, std::string> csv_ends(const std::optional<Interval>& interval) {
  if (!interval) return {};
  return {csv_number(interval->low), csv_number(interval->high)};
}

bool has_own_link(const CaseRecord& record) {
  return record.timed.link && !is_on_named_network(record);
}

RowCells csv_cells(const PrintedCase& own, const StrategyVerdict& verdict) {
  const CaseRecord& record = own.record;
  const CaseRow& row = own.row;
  const RankedCase* const ranked = own.ranking.row_of(own.index);
  const StepChange* const change = ranked != nullptr && ranked->change ? &*ranked->change : nullptr;
  const bool is_baseline = own.index == own.ranking.baseline;
  const auto changes = csv_ends(change != nullptr ? change->interval : std::nullopt);
  const double gbps = has_own_link(record) ? record.timed.link->gbps : record.job.gbps;
  return {
      {"case", std::to_string(own.index)},
      {"job", std::to_string(own.ranking.job)},
      {"workload", csv_text(record.job.model)},
      {"batch", std::to_string(record.job.batch)},
      {"requested_comm_ratio", csv_number(requested_ratio(record.job.ratio_fit))},
      {"accelerator", csv_text(record.job.accelerator)},
      {"cluster", csv_text(record.job.cluster)},
      {"network_gbps", gbps > 0 ? csv_number(gbps) : ""},
      {"ranks", std::to_string(record.job.ranks)},
      {"compressor", csv_text(record.set.compressor)},
      {"strategy", csv_text(record.choice.strategy)},
      {"label", csv_text(row.label)},
      {"sweep", csv_text(record.choice.sweep)},
      {"simulated", verdict.basis == VerdictBasis::kPredicted ? "True" : "False"},
      {"launches", std::to_string(verdict.launches)},
      {"status", name_of(row.status)},
      {"groups", row.buckets.empty() ? "" : std::to_string(row.buckets.front())},
      {"place", ranked != nullptr ? std::to_string(ranked->place) : ""},
      {"step_ns", csv_number(row.step_ns.value)},
      {"step_low_ns", csv_number(row.step_ns.low)},
      {"step_high_ns", csv_number(row.step_ns.high)},
      {"change_fraction", change != nullptr ? csv_number(change->value) : (is_baseline ? "0" : "")},
      {"change_low_fraction", changes.first},
      {"change_high_fraction", changes.second},
      {"change_verdict",
       change != nullptr ? name_of(change->ordering) : (is_baseline ? "baseline" : "")},
      {"hidden_fraction", csv_number(row.hidden)},
      {"predicted_ns", csv_number(predicted_step(own, verdict.basis))},
      {"needs", row.needs ? name_of(*row.needs) : ""},
      {"flags", csv_text(join(row.flags.names(), " "))},
      {"reason", csv_text(row.reason)},
      {"tuned", csv_text(tuned_text(row))},
      {"link_slowed_by", csv_number(row.link_slowed_by)},
      {"time_scale", csv_number(row.time_scale)},
      {"distrust", join(row.distrust.names(), " ")},
      {"swept", csv_text(options_text(row.swept))}};
}

// These follow the swept options, so that the other columns keep their positions.
RowCells last_csv_cells(const PrintedCase& own) {
  const CaseRow& row = own.row;
  const auto shares = csv_ends(row.hidden_interval);
  const JobRecord& job = own.record.job;
  const RankedCase* const ranked = own.ranking.row_of(own.index);
  const std::optional<StepChange> versus = ranked != nullptr ? ranked->versus : std::nullopt;
  const auto changes = csv_ends(versus ? versus->interval : std::nullopt);
  const std::optional<std::size_t> base = own.ranking.versus_baseline;
  const std::string unchanged = own.index == base ? "0" : "";
  return {
      {"comm_ratio", csv_number(row.comm_ratio)},
      {"compute_slowdown_fraction", csv_number(row.compute_slowdown)},
      {"beyond_label", csv_text(options_text(row.beyond_label))},
      {"hidden_low_fraction", shares.first},
      {"hidden_high_fraction", shares.second},
      {"running_ranks", job.running_ranks > 0 ? std::to_string(job.running_ranks) : ""},
      {"network_latency_us",
       csv_number(has_own_link(own.record) ? own.record.timed.link->a_us : job.latency_us)},
      {"efficiency_fraction", csv_number(row.efficiency.value)},
      {"efficiency_low_fraction", csv_number(row.efficiency.low)},
      {"efficiency_high_fraction", csv_number(row.efficiency.high)},
      {"speedup", csv_number(row.speedup.value)},
      {"speedup_low", csv_number(row.speedup.low)},
      {"speedup_high", csv_number(row.speedup.high)},
      {"samples_per_s", csv_number(row.samples_per_s.value)},
      {"samples_per_s_low", csv_number(row.samples_per_s.low)},
      {"samples_per_s_high", csv_number(row.samples_per_s.high)},
      {"versus_fraction", versus ? csv_number(versus->value) : unchanged},
      {"versus_low_fraction", changes.first},
      {"versus_high_fraction", changes.second},
      {"versus_case", base ? std::to_string(*base) : ""},
      {"corrected_to_compute_alone_ns", row.is_corrected ? csv_number(row.compute_alone_ns) : ""},
      {"network_measured_ranks", fmt::format("{}", fmt::join(job.measured_ranks, " "))}};
}

// Each option that is swept over numbers gets a column, so that it can be plotted.
std::set<std::string> swept_columns(std::span<const CaseRow> rows) {
  std::set<std::string> names;
  for (const CaseRow& row : rows) {
    for (const auto& [name, value] : row.swept.values()) {
      if (!std::holds_alternative<std::string>(value)) names.insert(name);
    }
  }
  return names;
}

std::string swept_cell(const CaseRow& row, const std::string& name) {
  const auto found = row.swept.values().find(name);
  if (found == row.swept.values().end()) return "";
  const std::string text = to_string(found->second);
  return std::holds_alternative<std::string>(found->second) ? csv_text(text) : text;
}

// An underscore inside a word starts no emphasis, so names stay readable as plain text.
std::string markdown_text(const std::string& text) {
  const std::string shown = excerpt(text, SIZE_MAX);
  const auto is_letter = [&](std::size_t at) {
    return at < shown.size() && std::isalnum(static_cast<unsigned char>(shown[at])) != 0;
  };
  std::string cell;
  for (std::size_t i = 0; i < shown.size(); ++i) {
    if (std::string_view("\\`*[]<>|&~$").contains(shown[i]) ||
        (shown[i] == '_' && !(i > 0 && is_letter(i - 1) && is_letter(i + 1))))
      cell += '\\';
    cell += shown[i];
  }
  return cell;
}

std::string in_ms(Nanoseconds time) { return fixed(time / 1e6, time < 1e7 ? 3 : 1); }

std::string markdown_line(const std::vector<std::string>& cells) {
  return "| " + join(cells, " | ") + " |\n";
}

RowCells markdown_cells(const PrintedCase& own, const StrategyVerdict& verdict,
                        std::span<const CaseRecord> cases, const Profiles& profiles) {
  const CaseRecord& record = own.record;
  const CaseRow& row = own.row;
  const auto& [step_ns, low_ns, high_ns] = row.step_ns;
  std::string step = step_ns ? in_ms(*step_ns) : "-";
  if (low_ns && high_ns) step += fmt::format(" ({} to {})", in_ms(*low_ns), in_ms(*high_ns));
  std::string change = change_cell(verdict, own.index);
  if (change == "-" && !own.ranking.baseline && own.ranking.row_of(own.index) != nullptr)
    change = change_text(step_ns.value() / own.ranking.rows[0].step_ns - 1) + " over the fastest";
  std::vector<std::string> remarks = row.flags.names();
  if (!row.distrust.empty()) remarks.emplace_back("do not trust this time");
  std::ranges::move(plan_remarks(record, row), std::back_inserter(remarks));
  std::ranges::move(adaptation_remarks(row), std::back_inserter(remarks));
  if (const auto gbps = fitted_gbps(record, profiles))
    remarks.push_back(rate_text(*gbps) + " Gbit/s");
  if (const auto latency = fitted_latency(record))
    remarks.push_back(human_time(*latency) + " of latency");
  if (const auto& ends = row.hidden_interval; ends && has_uncertain_share(row))
    remarks.push_back(fmt::format("hides {:.0f} to {:.0f} %", 100 * ends->low, 100 * ends->high));
  if (row.default_density) remarks.push_back(fmt::format("density={}", *row.default_density));
  if (!record.choice.sweep.empty()) remarks.push_back("NCCL: " + record.choice.sweep);
  if (row.status != CaseStatus::kOk) remarks.push_back(status_remark(row));
  const bool predicted = verdict.basis == VerdictBasis::kPredicted;
  const std::string missed =
      row.missed_ratio ? " (it has a ratio of " + ratio_text(*row.missed_ratio) + ")" : "";
  RowCells cells{{"job", markdown_text(setting_label(record) + missed)},
                 {"compressor", markdown_text(record.set.compressor)},
                 {"strategy", markdown_text(row.label)},
                 {"buckets", buckets_text(row)},
                 {predicted ? "predicted step in ms" : "step in ms (95 % interval)", step},
                 {"against DDP's default", change},
                 {"hidden", hidden_text(row)},
                 {"remarks", markdown_text(join(remarks))}};
  if (!verdict.versus.empty())
    cells.emplace_back("against " + markdown_text(verdict.versus),
                       markdown_text(versus_cell(cases, verdict, own.index)));
  return cells;
}

std::string matrix_cell(const StrategyVerdict& verdict, std::optional<std::size_t> index) {
  if (!index) return "-";
  const CaseRow& row = verdict.rows[*index];
  const RankedCase* const ranked = verdict.ranking_of(*index).row_of(*index);
  if (ranked == nullptr) return row.status == CaseStatus::kOk ? "-" : name_of(row.status);
  return fmt::format("{} ms, {}{}", in_ms(ranked->step_ns),
                     has_uncertain_share(row) ? hidden_interval_text(row) : hidden_text(row),
                     row.distrust.empty() ? "" : " (do not trust)");
}

std::string reference_lines(const StepMatrix::References& references,
                            std::vector<FittedRow> fitted) {
  // References that all compressors share name none of them.
  const bool is_own = references.compressors.size() == 1;
  const std::string compressor = is_own ? markdown_text(references.compressors[0]) : "";
  std::vector<std::string> steps{kComputeAloneLabel, compressor};
  std::vector<std::string> ratios{"ratio", compressor};
  for (const auto time : references.compute_alone_ns)
    steps.push_back(time ? in_ms(*time) + " ms" : "-");
  for (const auto ratio : references.ratios) ratios.push_back(ratio ? ratio_text(*ratio) : "-");
  std::string text = markdown_line(steps) + markdown_line(ratios);
  for (FittedRow& row : fitted) {
    row.cells.insert(row.cells.begin(), {row.label, compressor});
    text += markdown_line(row.cells);
  }
  return text;
}

std::string markdown_matrix(std::span<const CaseRecord> cases, const Profiles& profiles,
                            const StrategyVerdict& verdict) {
  const StepMatrix matrix = step_matrix(cases, verdict);
  const std::string densities = densities_text(cases, verdict.rows);
  const std::string latency = fitted_latency_text(cases);
  if (matrix.lines.empty()) return "";
  std::vector<std::string> header{"strategy", "compressor"};
  for (const std::string& name : matrix.columns) header.push_back(markdown_text(name));
  std::string text =
      "\nEach cell has the step time, and the share of the communication that is hidden behind "
      "compute. Compression counts as compute, so a slow step can hide 100 %. The ratio is the "
      "time to send a job's gradients at once, divided by its backward pass." +
      (latency.empty() ? "" : " The jobs with a ratio have " + latency + " of latency.") +
      (densities.empty() ? "" : " " + densities) + "\n\n" + markdown_line(header) +
      markdown_line(std::vector<std::string>(header.size(), "---"));
  for (const StepMatrix::References& references : matrix.references) {
    for (const StepMatrix::Line& line : matrix.lines) {
      if (!std::ranges::contains(references.compressors, line.compressor)) continue;
      std::vector<std::string> cells{markdown_text(line.label), markdown_text(line.compressor)};
      for (const auto index : line.cases) cells.push_back(matrix_cell(verdict, index));
      text += markdown_line(cells);
    }
    text += reference_lines(references, fitted_rows(cases, profiles, references));
  }
  return text;
}

std::string markdown_table(std::vector<std::vector<std::string>> lines) {
  std::string text;
  for (std::vector<std::string>& cells : lines) {
    for (std::string& cell : cells) cell = markdown_text(cell);
    const bool is_header = text.empty();
    text += markdown_line(cells);
    if (is_header) text += markdown_line(std::vector<std::string>(cells.size(), "---"));
  }
  return text;
}

std::string markdown_grid(const ScalingGrid& grid) {
  std::vector<std::vector<std::string>> lines{{"strategy", "compressor"}};
  for (const ScalingGrid::Network& network : grid.networks) {
    const std::string& rate = network.rate_and_latency;
    for (const ScalingGrid::Point& point : network.points) {
      lines[0].push_back(
          fmt::format("{}{}, {}", network.name, rate.empty() ? "" : " (" + rate + ")",
                      ranks_text({.ranks = point.ranks, .running_ranks = point.running_ranks})));
    }
  }
  for (const ScalingGrid::Line& line : grid.lines) {
    lines.push_back({line.label, line.compressor});
    for (const auto& cells : line.cells) std::ranges::copy(cells, std::back_inserter(lines.back()));
  }
  return fmt::format(
      "\n{} of {}. A named network is modeled, with its Gbit/s and latency in brackets. A figure "
      "after \\> is a lower bound.\n\n{}",
      grid.has_efficiency ? "The efficiency in %" : "The samples per second",
      markdown_text(grid.workload), markdown_table(std::move(lines)));
}

std::string markdown_scaling(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::string text;
  for (const ScalingGrid& grid : scaling_grids(cases, verdict)) text += markdown_grid(grid);
  const ScalingLeaders leaders = scaling_leaders(cases, verdict);
  std::vector<std::vector<std::string>> lines{leaders.header};
  for (const ScalingLeaders::Line& line : leaders.lines) lines.push_back(line.cells);
  return text + "\n" + markdown_table(std::move(lines));
}

std::string markdown_rivals(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::string text;
  for (const RivalsTable& table : rivals_tables(cases, verdict)) {
    std::vector<std::vector<std::string>> lines{table.header};
    for (const RivalsTable::Line& line : table.lines) {
      lines.push_back(line.cells);
      if (line.is_distrusted) lines.back().front() += " (do not trust)";
    }
    text += fmt::format("\n{}\n\n{}", markdown_text(table.title), markdown_table(std::move(lines)));
  }
  return text;
}

}  // namespace

std::string case_rows(const Result& result, const StrategyVerdict& verdict,
                      const std::string& format) {
  const std::span<const CaseRecord> cases = result.cases;
  const bool is_csv = format == "csv";
  std::string text;
  const auto add_line = [&](const std::vector<std::string>& cells) {
    text += is_csv ? join(cells, ",") + "\n" : markdown_line(cells);
  };
  const std::set<std::string> swept = swept_columns(verdict.rows);
  for (const JobRanking& ranking : verdict.rankings) {
    for (const std::size_t index : is_csv ? ranking.cases : cases_in_table_order(ranking)) {
      const PrintedCase own{cases[index], verdict.rows[index], ranking, index};
      std::vector<std::string> header;
      std::vector<std::string> cells;
      for (auto& [name, cell] : is_csv ? csv_cells(own, verdict)
                                       : markdown_cells(own, verdict, cases, result.profiles)) {
        header.emplace_back(name);
        cells.push_back(std::move(cell));
      }
      for (const std::string& name : is_csv ? swept : std::set<std::string>()) {
        header.push_back(csv_text(name));
        cells.push_back(swept_cell(own.row, name));
      }
      for (auto& [name, cell] : is_csv ? last_csv_cells(own) : RowCells()) {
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
  // The table of the cases comes first, because scripts read it from the first line on.
  if (is_csv) return text;
  if (!verdict.conditions.empty())
    text += "\n" + markdown_text(join(verdict.conditions, " ")) + "\n";
  if (has_scaling_tables(cases, verdict)) {
    text += markdown_scaling(cases, verdict);
  } else if (has_step_matrix(cases, verdict)) {
    text += markdown_matrix(cases, result.profiles, verdict);
  }
  return text + markdown_rivals(cases, verdict);
}

}  // namespace mergewise
