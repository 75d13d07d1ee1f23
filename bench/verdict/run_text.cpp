// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/run_text.hpp"

#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/job_tables.hpp"
#include "bench/verdict/summary_tables.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

std::string as_line(const std::string& sentence) { return sentence.empty() ? "" : sentence + "\n"; }

std::string doubts_on_plans(std::span<const CaseRecord> cases, std::span<const CaseRow> rows) {
  std::int64_t count = 0;
  double largest = 0;
  std::string whose;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const CaseRecord& record = cases[i];
    if (!record.outcome.flags.has(Flag::kPlanSensitive) || !record.planned.other_plan ||
        !record.predicted.step_ns)
      continue;
    ++count;
    const double change = record.planned.other_plan->predicted_ns / *record.predicted.step_ns - 1;
    if (std::abs(change) < std::abs(largest)) continue;
    largest = change;
    whose = rows[i].label + " on " + record.job.model +
            (record.set.compressor == "none" ? "" : " with " + record.set.compressor);
  }
  if (count == 0) return "";
  return fmt::format(
      "Uncertain costs could change {} (plan_sensitive), and a step by up to {:+.1f} % ({}).\n",
      counted(count, "plan"), 100 * largest, whose);
}

std::string tables_of_several_jobs(std::span<const CaseRecord> cases,
                                   const StrategyVerdict& verdict) {
  std::string text;
  for (const Headline& headline : verdict.headlines) {
    text += strategies_by_jobs(cases, verdict, headline.compressor) + "\n";
    text += as_line(scores_table(cases, verdict, headline.compressor));
  }
  return text;
}

// Returns the cells of a ranked case's step and change.
std::pair<std::string, std::string> pooled_cells(const StrategyVerdict& verdict,
                                                 const JobRanking& ranking, const RankedCase& row) {
  const Interval step = row.interval_ns.value_or(Interval{});
  const std::optional<StepChange> change = verdict.shown_change(row);
  std::string against = row.index == ranking.baseline ? "baseline" : "-";
  if (!ranking.job_baseline) against = change_text(row.step_ns / ranking.rows[0].step_ns - 1);
  if (change && change->interval) {
    against =
        fmt::format("{} [{}, {}]", change_text(change->value),
                    fixed(100 * change->interval->low, 1), fixed(100 * change->interval->high, 1));
  }
  return {fmt::format("{} [{}, {}]", fixed(row.step_ns / 1e6, 1), fixed(step.low / 1e6, 1),
                      fixed(step.high / 1e6, 1)),
          against};
}

// Returns the flags that all ranked cases have.
std::vector<std::string> common_flags(const StrategyVerdict& verdict) {
  std::vector<std::string> common = verdict.rows[verdict.headlines[0].leaders[0]].flags.names();
  for (const JobRanking& ranking : verdict.rankings) {
    for (const RankedCase& row : ranking.rows) {
      std::erase_if(common, [&](const std::string& flag) {
        return !std::ranges::contains(verdict.rows[row.index].flags.names(), flag);
      });
    }
  }
  return common;
}

std::string pooled_job_table(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const std::size_t leader = verdict.headlines[0].leaders[0];
  const JobRanking& measured = verdict.ranking_of(leader);
  const bool has_baseline = measured.job_baseline.has_value();
  const std::vector<std::string> common = common_flags(verdict);
  std::vector<std::vector<std::string>> lines;
  for (const JobRanking& ranking : verdict.rankings) {
    for (const std::size_t index : cases_in_table_order(ranking)) {
      if (is_swept(cases[index]) || ranking.job != measured.job) continue;
      const CaseRow& row = verdict.rows[index];
      std::vector<std::string> remarks = row.flags.names();
      for (const std::string& flag : common) std::erase(remarks, flag);
      std::ranges::move(plan_remarks(cases[index], row), std::back_inserter(remarks));
      if (row.status != CaseStatus::kOk) remarks.push_back(status_remark(row));
      std::pair<std::string, std::string> cells{"-", "-"};
      if (const RankedCase* ranked = ranking.row_of(index))
        cells = pooled_cells(verdict, ranking, *ranked);
      lines.push_back({row.label, ranking.compressor, cells.first, cells.second,
                       hidden_interval_text(row), join(remarks)});
    }
  }
  return wrapped_line(setting_label(cases[leader]) + " (times in ms)" +
                      actual_ratio_text(cases[leader], verdict.rows[leader])) +
         format_table({"strategy", "compressor", "step [95 %]",
                       has_baseline ? "vs DDP [95 %]" : "over fastest", "hidden", "remarks"},
                      lines, 2, LastColumn::kRemarks) +
         (common.empty() ? "" : wrapped_line("All cases: " + join(common))) + "\n";
}

}  // namespace

std::string run_tables(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  return fit_to_terminal(job_tables(cases, verdict) + doubts_on_plans(cases, verdict.rows));
}

std::string run_summary(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const std::string noise = low_power_text(cases, verdict.rows, compare_plans(cases));
  const char* legend =
      verdict.headlines.empty()
          ? ""
          : "added: the step time minus the time of a step without communication.\n\n";
  return (verdict.has_several_jobs() ? tables_of_several_jobs(cases, verdict) : legend) +
         as_line(headlines_text(cases, verdict) + fit_to_terminal(as_line(noise)));
}

std::string pooled_summary(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  if (verdict.headlines.empty()) return "";
  return wrapped_line(fmt::format("{} launches together. The intervals are those between them.",
                                  verdict.launches)) +
         (verdict.has_several_jobs() ? tables_of_several_jobs(cases, verdict)
                                     : pooled_job_table(cases, verdict)) +
         as_line(headlines_text(cases, verdict));
}

}  // namespace mergewise
