// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/job_tables.hpp"

#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/sweep_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

namespace mergewise {
namespace {

std::string milliseconds(Nanoseconds time) { return fixed(time / 1e6, 1); }

// Adds the remarks that only GPU runs have.
void add_remarks(std::vector<std::string>& remarks, const CaseRecord& record) {
  if (const auto reasons = record.timed.clocks.slowed_by(); !reasons.empty()) {
    remarks.push_back("clocks lowered by " + join(reasons, " and "));
  }
  if (!record.outcome.not_used.empty()) remarks.push_back(record.outcome.not_used);
  if (record.recorded.device_records && record.recorded.device_records->device.iteration_ns > 0) {
    const Overlap& device = record.recorded.device_records->device;
    remarks.push_back(percent_text(device.hidden_ns() / device.busy_ns, 0) +
                      " hidden by the GPU's records");
  }
  if (record.recorded.device_records && !record.recorded.device_records->objection.empty()) {
    remarks.push_back(record.recorded.device_records->objection);
  }
  if (record.recorded.graph_times) {
    remarks.push_back(
        change_text(record.recorded.graph_times->graph_ns / record.recorded.graph_times->pieces_ns -
                    1) +
        " time by graphs");
  }
}

// A case of a table.
struct TableLine {
  const CaseRecord& record;
  const CaseRow& row;
  std::string change{};
};

std::vector<TableLine> lines_of(std::span<const CaseRecord> cases, std::span<const CaseRow> rows) {
  std::vector<TableLine> lines;
  for (std::size_t i = 0; i < cases.size(); ++i) lines.push_back({cases[i], rows[i]});
  return lines;
}

std::vector<std::string> remarks_of(const TableLine& line) {
  const CaseRecord& record = line.record;
  std::vector<std::string> remarks = line.row.flags.names();
  std::ranges::move(plan_remarks(record, line.row), std::back_inserter(remarks));
  add_remarks(remarks, record);
  if (const double sent = relative_sent_bytes(record); sent > 1) {
    remarks.push_back(fmt::format("sends more than none: {:.2f} times the bytes", sent));
  }
  if (line.row.status != CaseStatus::kOk) remarks.push_back(status_remark(line.row));
  return remarks;
}

// Returns the remarks of every case with times, if there are several.
std::vector<std::string> common_remarks(std::span<const TableLine> lines) {
  std::vector<std::string> common;
  std::size_t timed = 0;
  for (const TableLine& line : lines) {
    if (!is_timed(line.record)) continue;
    const std::vector<std::string> own = remarks_of(line);
    if (timed++ == 0) common = own;
    std::erase_if(common,
                  [&](const std::string& remark) { return !std::ranges::contains(own, remark); });
  }
  if (timed < 2) common.clear();
  return common;
}

// The cases of one table in its order.
struct JobTable {
  std::vector<TableLine> lines{};
  const char* changes_header =
      nullptr;  // The table has no such column if a single case has a time.
  bool has_one_compressor = true;
};

// A column of figures. Only cases with a summary are asked for a cell.
struct TimeColumn {
  const char* header;
  std::function<std::string(const TableLine&, Nanoseconds step)> cell;
};

std::vector<TimeColumn> time_columns(const JobTable& table) {
  std::vector<TimeColumn> columns{{"step [95 %]", [](const TableLine& line, Nanoseconds) {
                                     return median_text(stated_summary(line.record));
                                   }}};
  if (sends_nothing(table.lines[0].row.flags)) return columns;
  if (table.changes_header != nullptr) {
    columns.push_back(
        {table.changes_header, [](const TableLine& line, Nanoseconds) { return line.change; }});
  }
  columns.push_back({"added", [](const TableLine& line, Nanoseconds step) {
                       const auto alone = stated_compute(line.record);
                       return alone ? milliseconds(step - *alone) : "-";
                     }});
  columns.push_back({"hidden", [](const TableLine& line, Nanoseconds) {
                       return hidden_interval_text(line.row);
                     }});
  columns.push_back({"predicted", [](const TableLine& line, Nanoseconds) {
                       const auto& predicted = line.record.predicted.step_ns;
                       return predicted ? milliseconds(*predicted) : "-";
                     }});
  columns.push_back({"pred. error", [](const TableLine& line, Nanoseconds step) {
                       const auto& predicted = line.record.predicted.step_ns;
                       return predicted ? change_text(*predicted / step - 1) : "-";
                     }});
  // A table with measured changes omits this one, so that its percentages have one baseline.
  if (table.changes_header == nullptr) {
    columns.push_back(
        {"over optimum", [](const TableLine& line, Nanoseconds) {
           const CaseRecord& record = line.record;
           return record.predicted.step_ns && record.predicted.optimal_ns > 0
                      ? change_text(*record.predicted.step_ns / *record.predicted.optimal_ns - 1)
                      : "-";
         }});
  }
  return columns;
}

// The remarks in `said` are left out, because the caller prints them once below all tables.
std::string time_table(const JobTable& table, std::vector<std::string> said) {
  if (table.lines.empty()) return "";
  std::vector<std::string> own = common_remarks(table.lines);
  for (const std::string& remark : said) std::erase(own, remark);
  said.append_range(own);
  const std::vector<TimeColumn> columns = time_columns(table);
  std::vector<std::vector<std::string>> rows;
  for (const TableLine& line : table.lines) {
    const CaseRecord& record = line.record;
    std::vector<std::string>& row = rows.emplace_back(1, line.row.label);
    if (!table.has_one_compressor) row.push_back(record.set.compressor);
    row.push_back(buckets_text(line.row));
    for (const TimeColumn& column : columns)
      row.push_back(record.timed.summary ? column.cell(line, stated_summary(record).median) : "-");
    std::vector<std::string> remarks = remarks_of(line);
    for (const std::string& remark : said) std::erase(remarks, remark);
    row.push_back(record.timed.summary ? join(remarks) : status_remark(line.row));
  }
  std::vector<std::string> header{"strategy"};
  if (!table.has_one_compressor) header.emplace_back("compressor");
  header.emplace_back("buckets");
  for (const TimeColumn& column : columns) header.emplace_back(column.header);
  header.emplace_back("remarks");
  return format_table(header, rows, table.has_one_compressor ? 1 : 2, LastColumn::kRemarks) +
         (own.empty() ? "" : "All of these cases: " + join(own) + "\n");
}

std::string host_note(std::span<const CaseRecord> job) {
  const auto bound = std::ranges::find_if(
      job, [](const CaseRecord& record) { return record.outcome.flags.has(Flag::kHostBound); });
  if (bound == job.end() || !bound->recorded.enqueue_ns || why_untimed(bound->outcome.flags))
    return "";
  return fmt::format(
      "Note: in the cases marked {}, the GPU waited for its host, which needs {} to enqueue a step "
      "of {}.\n",
      name_of(Flag::kHostBound), human_time(*bound->recorded.enqueue_ns), bound->choice.strategy);
}

std::string compute_notes(const CaseRecord& record) {
  return record.set.compute ? compute_text(*record.set.compute) + "\n" : "";
}

std::string verification_table(std::span<const TableLine> lines) {
  std::vector<std::vector<std::string>> rows;
  for (const auto& [record, row, change] : lines) {
    rows.push_back({row.label, row.status == CaseStatus::kOk ? "verified" : status_remark(row)});
    if (is_swept(record)) rows.back()[0] += " " + record.choice.sweep;
    if (!record.outcome.not_used.empty()) rows.back()[1] += "; " + record.outcome.not_used;
  }
  return format_table({"strategy", "sums"}, rows, 2);
}

// Without DDP's default, the cases are compared with the fastest of them.
void compare_with_fastest(JobTable& table) {
  std::vector<Nanoseconds> steps;
  for (const TableLine& line : table.lines) {
    if (is_timed(line.record)) steps.push_back(stated_summary(line.record).median);
  }
  if (steps.size() < 2) return;
  const Nanoseconds fastest = std::ranges::min(steps);
  table.changes_header = "over fastest";
  for (TableLine& line : table.lines) {
    if (is_timed(line.record))
      line.change = change_text(stated_summary(line.record).median / fastest - 1);
  }
}

// Returns the table of these rankings of one job, with their notes below.
std::string job_text(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                     std::span<const JobRanking> rankings, const std::vector<std::string>& said) {
  const std::size_t begin = rankings.front().cases.front();
  const auto job = cases.subspan(begin, rankings.back().cases.back() + 1 - begin);
  const auto untimed = why_untimed(job[0].outcome.flags);
  std::string title = workload_label(job[0]) + ", " + ranks_and_network(job[0].job);
  if (is_skipped(job[0].job.ratio_fit))
    return fmt::format("{}\nSkipped: {}.\n", title, job[0].outcome.reason);
  const auto rows = std::span(verdict.rows).subspan(begin, job.size());
  JobTable table{.has_one_compressor = rankings.size() == 1};
  if (table.has_one_compressor) {
    title += ", compressor " + job[0].set.compressor;
    if (!job[0].set.topology.empty()) title += ", " + job[0].set.topology + " exchange";
  }
  title +=
      fmt::format(" ({}){}\n", untimed.value_or("times in ms"), actual_ratio_text(job[0], rows[0]));
  if (untimed) return title + verification_table(lines_of(job, rows)) + compute_notes(job[0]);
  const bool with_changes = std::ranges::any_of(rankings, [&](const JobRanking& ranking) {
    return verdict.shown_baseline(ranking).has_value();
  });
  std::string notes;
  for (const JobRanking& ranking : rankings) {
    // Cases with other settings of NCCL have a table of their own.
    for (const std::size_t index : cases_in_table_order(ranking)) {
      if (!is_swept(cases[index]))
        table.lines.push_back({cases[index], verdict.rows[index], change_cell(verdict, index)});
    }
    const auto set = cases.subspan(ranking.cases.front(), ranking.cases.size());
    if (!table.has_one_compressor && !set[0].set.topology.empty())
      notes +=
          fmt::format("{} used the {} exchange.\n", set[0].set.compressor, set[0].set.topology);
    notes += sweep_tables(set, rows.subspan(ranking.cases.front() - begin, set.size()));
  }
  if (with_changes) {
    table.changes_header = "vs DDP";
  } else {
    compare_with_fastest(table);
  }
  return title + time_table(table, said) + bound_lines(cases, rankings) +
         (table.changes_header == nullptr || table.lines.empty()
              ? ""
              : optimum_line(cases, rankings[0])) +
         compute_notes(job[0]) + notes;
}

}  // namespace

double relative_sent_bytes(const CaseRecord& record) {
  if (!record.timed.compression) return 0;
  const CompressionRecord& sent = *record.timed.compression;
  return sent.dense_sent_bytes > 0 ? sent.planned_sent_bytes / sent.dense_sent_bytes : 0;
}

std::string change_cell(const StrategyVerdict& verdict, std::size_t index) {
  const JobRanking& ranking = verdict.ranking_of(index);
  const RankedCase* const row = ranking.row_of(index);
  if (row == nullptr) return "-";
  if (const auto change = verdict.shown_change(*row)) return change_text(change->value);
  return index == ranking.baseline ? "baseline" : "-";
}

std::string optimum_line(std::span<const CaseRecord> cases, const JobRanking& ranking) {
  std::optional<Nanoseconds> optimum;
  for (const RankedCase& row : ranking.rows) {
    const CaseRecord& record = cases[row.index];
    if (record.choice.strategy == "optimal") return "";
    if (!optimum && record.predicted.within_optimal) optimum = record.predicted.optimal_ns;
  }
  if (!optimum) return "";
  return fmt::format("Optimum: the best buckets{} are predicted at {}.\n",
                     ranking.compressor == "none" ? "" : " with " + ranking.compressor,
                     *optimum < 1e7 ? human_time(*optimum) : milliseconds(*optimum) + " ms");
}

std::string job_tables(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const std::vector<std::string> common = common_remarks(lines_of(cases, verdict.rows));
  const std::span<const JobRanking> rankings = verdict.rankings;
  std::vector<std::string> tables;
  for (std::size_t begin = 0, end = 1; begin < rankings.size(); begin = end++) {
    // The tables of a sweep or of a verification have no column for the compressor.
    const CaseRecord& first = cases[rankings[begin].cases.front()];
    const bool by_compressor = why_untimed(first.outcome.flags) || !first.choice.sweep.empty();
    while (!by_compressor && end < rankings.size() && rankings[end].job == rankings[begin].job)
      ++end;
    tables.push_back(job_text(cases, verdict, rankings.subspan(begin, end - begin), common));
  }
  std::string text = join(tables, "\n") + host_note(cases);
  if (!common.empty()) text += "All cases: " + join(common) + "\n";
  if (std::ranges::any_of(cases, is_timed)) text += plan_notes(cases, verdict.rows);
  return text;
}

}  // namespace mergewise
