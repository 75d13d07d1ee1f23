// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/job_tables.hpp"

#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"
#include "bench/verdict/baseline.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/sweep_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

namespace mergewise {
namespace {

std::string milliseconds(Nanoseconds time) { return fixed(time / 1e6, 1); }

// Returns the bytes that a rank sends in the ring, relative to those without compression. Returns 0
// if it sends nothing.
double relative_sent_bytes(const CompressionRecord& record) {
  const double dense = record.dense_copies * static_cast<double>(record.dense_bytes);
  return dense > 0 ? record.sent_bytes(static_cast<double>(record.planned_bytes)) / dense : 0;
}

// Adds the remarks that only GPU runs have.
void add_remarks(std::vector<std::string>& remarks, const CaseRecord& record) {
  if (const auto reasons = record.clocks.throttled_by(); !reasons.empty()) {
    remarks.push_back("clocks lowered by " + join(reasons, " and "));
  }
  if (!record.not_used.empty()) remarks.push_back(record.not_used);
  if (record.account && record.account->device.iteration_ns > 0) {
    const Overlap& device = record.account->device;
    remarks.push_back(percent_text(device.hidden_ns() / device.busy_ns, 0) +
                      " hidden by the GPU's records");
  }
  if (record.account && !record.account->objection.empty()) {
    remarks.push_back(record.account->objection);
  }
  if (record.launches) {
    remarks.push_back(change_text(record.launches->graph_ns / record.launches->pieces_ns - 1) +
                      " time by graphs");
  }
}

std::vector<std::string> remarks_of(const CaseRecord& record) {
  std::vector<std::string> remarks = record.flags;
  std::ranges::move(plan_remarks(record), std::back_inserter(remarks));
  add_remarks(remarks, record);
  if (const double sent = record.compression ? relative_sent_bytes(*record.compression) : 0;
      sent > 1) {
    remarks.push_back(fmt::format("sends more than none: {:.2f} times the bytes", sent));
  }
  if (record.status != CaseStatus::kOk) {
    remarks.push_back(fmt::format("{}: {}", name_of(record.status), record.reason));
  }
  return remarks;
}

// Returns the remarks of every case with times, if there are several.
std::vector<std::string> common_remarks(std::span<const CaseRecord> cases) {
  std::vector<std::string> common;
  std::size_t timed = 0;
  for (const CaseRecord& record : cases) {
    if (!is_timed(record)) continue;
    const std::vector<std::string> own = remarks_of(record);
    if (timed++ == 0) common = own;
    std::erase_if(common,
                  [&](const std::string& remark) { return std::ranges::count(own, remark) == 0; });
  }
  if (timed < 2) common.clear();
  return common;
}

// The cases of one table in its order. Their strategies are replaced by their labels.
struct JobTable {
  std::vector<CaseRecord> records;
  std::vector<std::string> changes;  // Each record has one, unless a single case has a time.
  const char* changes_header = "vs DDP";
  bool has_one_compressor = true;
};

// A column of figures. Only cases with a summary are asked for a cell.
struct TimeColumn {
  const char* header;
  std::function<std::string(const CaseRecord&, Nanoseconds step)> cell;
};

std::vector<TimeColumn> time_columns(const JobTable& table) {
  std::vector<TimeColumn> columns{{"step [95 %]", [](const CaseRecord& record, Nanoseconds) {
                                     return median_text(*record.summary);
                                   }}};
  if (sends_nothing(table.records[0].flags)) return columns;
  if (!table.changes.empty()) {
    columns.push_back({table.changes_header, [&table](const CaseRecord& record, Nanoseconds) {
                         const auto row = static_cast<std::size_t>(&record - table.records.data());
                         return table.changes[row];
                       }});
  }
  columns.push_back({"cost of comm.", [](const CaseRecord& record, Nanoseconds step) {
                       return record.compute_alone_ns
                                  ? milliseconds(step - *record.compute_alone_ns)
                                  : "-";
                     }});
  columns.push_back({"hidden", [](const CaseRecord& record, Nanoseconds) {
                       const auto& parts = record.breakdown;
                       return parts ? percent_text(parts->hidden_ns / parts->busy_ns, 0) : "-";
                     }});
  columns.push_back({"predicted", [](const CaseRecord& record, Nanoseconds) {
                       return record.predicted_ns ? milliseconds(*record.predicted_ns) : "-";
                     }});
  columns.push_back({"pred. error", [](const CaseRecord& record, Nanoseconds step) {
                       return record.predicted_ns ? change_text(*record.predicted_ns / step - 1)
                                                  : "-";
                     }});
  // A table with measured changes omits this one, so that its percentages have one baseline.
  if (table.changes.empty()) {
    columns.push_back({"over optimum", [](const CaseRecord& record, Nanoseconds) {
                         return record.predicted_ns && record.optimal_ns > 0
                                    ? change_text(*record.predicted_ns / *record.optimal_ns - 1)
                                    : "-";
                       }});
  }
  return columns;
}

// The remarks in `said` are left out, because the caller prints them once below all tables.
std::string time_table(const JobTable& table, std::vector<std::string> said) {
  if (table.records.empty()) return "";
  std::vector<std::string> own = common_remarks(table.records);
  for (const std::string& remark : said) std::erase(own, remark);
  said.insert(said.end(), own.begin(), own.end());
  const std::vector<TimeColumn> columns = time_columns(table);
  std::vector<std::vector<std::string>> rows;
  for (const CaseRecord& record : table.records) {
    std::vector<std::string>& row = rows.emplace_back(1, record.strategy);
    if (!table.has_one_compressor) row.push_back(record.compressor);
    row.push_back(std::to_string(record.plan.ends().size()));
    for (const TimeColumn& column : columns)
      row.push_back(record.summary ? column.cell(record, record.summary->median) : "-");
    std::vector<std::string> remarks = remarks_of(record);
    for (const std::string& remark : said) std::erase(remarks, remark);
    row.push_back(record.summary ? join(remarks)
                                 : fmt::format("{}: {}", name_of(record.status), record.reason));
  }
  std::vector<std::string> header{"strategy"};
  if (!table.has_one_compressor) header.emplace_back("compressor");
  header.emplace_back("buckets");
  for (const TimeColumn& column : columns) header.emplace_back(column.header);
  header.emplace_back("remarks");
  return format_table(header, rows, table.has_one_compressor ? 1 : 2, LastColumn::kRemarks) +
         (own.empty() ? "" : "All of these cases: " + join(own) + "\n");
}

std::string eager_note(const CaseRecord& record) {
  if (!record.compute || std::ranges::count(record.flags, kFasterThanEagerFlag) == 0) return "";
  return fmt::format(
      "Note: the compute takes {}, but about {} under eager PyTorch on this GPU, by the modeled "
      "layer times. The replay "
      "launches from C++ and has no optimizer, so a training may hide more communication and gain "
      "less.\n",
      human_time(record.compute_alone_ns.value_or(0)), human_time(record.compute->eager_ns));
}

std::string host_note(std::span<const CaseRecord> job) {
  const auto bound = std::ranges::find_if(job, [](const CaseRecord& record) {
    return std::ranges::count(record.flags, kHostBoundFlag) > 0;
  });
  if (bound == job.end() || !bound->enqueue_ns || why_untimed(bound->flags)) return "";
  return fmt::format(
      "Note: in the cases marked {}, the GPU waited for its host, which needs {} to enqueue a step "
      "of {}. "
      "Use a larger batch or `graphs: true`, and give each rank two CPUs.\n",
      kHostBoundFlag, human_time(*bound->enqueue_ns), bound->strategy);
}

std::string compute_notes(const CaseRecord& record) {
  return (record.compute ? compute_text(*record.compute) + "\n" : "") + eager_note(record);
}

std::string verification_table(const std::vector<CaseRecord>& set) {
  std::vector<std::vector<std::string>> rows;
  for (const CaseRecord& record : set) {
    const bool ok = record.status == CaseStatus::kOk;
    rows.push_back(
        {record.strategy,
         ok ? "verified" : fmt::format("{}: {}", name_of(record.status), record.reason)});
    if (is_swept(record)) rows.back()[0] += " " + record.sweep;
    if (!record.not_used.empty()) rows.back()[1] += "; " + record.not_used;
  }
  return format_table({"strategy", "sums"}, rows, 2);
}

std::vector<CaseRecord> labeled_cases(std::span<const CaseRecord> cases,
                                      const JobRanking& ranking) {
  const auto own = cases.subspan(ranking.cases.front(), ranking.cases.size());
  const std::vector<std::string> labels = strategy_labels(own);
  std::vector<CaseRecord> set(own.begin(), own.end());
  for (std::size_t i = 0; i < set.size(); ++i) set[i].strategy = labels[i];
  return set;
}

// Cases with other settings of NCCL have a table of their own.
void add_to_table(JobTable& table, const std::vector<CaseRecord>& set,
                  const StrategyVerdict& verdict, const JobRanking& ranking, bool with_changes) {
  for (const std::size_t index : cases_in_table_order(ranking)) {
    const CaseRecord& record = set[index - ranking.cases.front()];
    if (is_swept(record)) continue;
    table.records.push_back(record);
    if (with_changes) table.changes.push_back(change_cell(verdict, index));
  }
}

// Without DDP's default, the cases are compared with the fastest of them.
void compare_with_fastest(JobTable& table) {
  std::vector<Nanoseconds> steps;
  for (const CaseRecord& record : table.records) {
    if (is_timed(record)) steps.push_back(record.summary.value().median);
  }
  if (steps.size() < 2) return;
  const Nanoseconds fastest = std::ranges::min(steps);
  table.changes_header = "over fastest";
  for (const CaseRecord& record : table.records)
    table.changes.push_back(
        is_timed(record) ? change_text(record.summary.value().median / fastest - 1) : "-");
}

// Returns the table of these rankings of one job, with their notes below.
std::string job_text(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                     std::span<const JobRanking> rankings, const std::vector<std::string>& said) {
  const std::size_t begin = rankings.front().cases.front();
  const auto job = cases.subspan(begin, rankings.back().cases.back() + 1 - begin);
  const auto untimed = why_untimed(job[0].flags);
  std::string title = workload_label(job[0]) + ", " + counted(job[0].ranks, "rank");
  if (is_skipped(job[0].ratio_fit)) return fmt::format("{}\nSkipped: {}.\n", title, job[0].reason);
  JobTable table{.records = {}, .changes = {}, .has_one_compressor = rankings.size() == 1};
  if (table.has_one_compressor) {
    title += ", compressor " + job[0].compressor;
    if (!job[0].topology.empty()) title += ", " + job[0].topology + " exchange";
  }
  title += fmt::format(" ({}){}\n", untimed.value_or("times in ms"), actual_ratio_text(job[0]));
  if (untimed)
    return title + verification_table(labeled_cases(cases, rankings[0])) + compute_notes(job[0]);
  const bool with_changes = std::ranges::any_of(rankings, [&](const JobRanking& ranking) {
    return (verdict.jobs == 1 ? ranking.job_baseline : ranking.baseline).has_value();
  });
  std::string notes;
  for (const JobRanking& ranking : rankings) {
    const std::vector<CaseRecord> set = labeled_cases(cases, ranking);
    add_to_table(table, set, verdict, ranking, with_changes);
    if (!table.has_one_compressor && !set[0].topology.empty())
      notes += fmt::format("{} used the {} exchange.\n", set[0].compressor, set[0].topology);
    notes += sweep_tables(set);
  }
  if (!with_changes) compare_with_fastest(table);
  return title + time_table(table, said) + bound_line(job) +
         (table.changes.empty() ? "" : optimum_line(cases, rankings[0])) + compute_notes(job[0]) +
         notes;
}

}  // namespace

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
    if (record.strategy == "optimal") return "";
    if (!optimum && record.within_optimal) optimum = record.optimal_ns;
  }
  if (!optimum) return "";
  return fmt::format("Optimum: the best buckets{} are predicted at {}.\n",
                     ranking.compressor == "none" ? "" : " with " + ranking.compressor,
                     *optimum < 1e7 ? human_time(*optimum) : milliseconds(*optimum) + " ms");
}

std::string job_tables(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const std::vector<std::string> common = common_remarks(cases);
  const std::span<const JobRanking> rankings = verdict.rankings;
  std::vector<std::string> tables;
  for (std::size_t begin = 0, end = 1; begin < rankings.size(); begin = end++) {
    // The tables of a sweep or of a verification have no column for the compressor.
    const CaseRecord& first = cases[rankings[begin].cases.front()];
    const bool by_compressor = why_untimed(first.flags) || !first.sweep.empty();
    while (!by_compressor && end < rankings.size() && rankings[end].job == rankings[begin].job)
      ++end;
    tables.push_back(job_text(cases, verdict, rankings.subspan(begin, end - begin), common));
  }
  std::string text = join(tables, "\n") + host_note(cases);
  if (std::ranges::any_of(cases, sends_nothing, &CaseRecord::flags))
    text += fmt::format("Note: {}.\n", kOneRankText);
  if (!common.empty()) text += "All cases: " + join(common) + "\n";
  if (std::ranges::any_of(cases, is_timed)) text += plan_notes(cases);
  return text;
}

}  // namespace mergewise
