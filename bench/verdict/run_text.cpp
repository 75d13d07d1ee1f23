// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/run_text.hpp"

#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/result/trust.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/job_tables.hpp"
#include "bench/verdict/summary_tables.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

std::string as_line(const std::string& sentence) { return sentence.empty() ? "" : sentence + "\n"; }

std::string doubts_on_times(std::span<const CaseRecord> cases) {
  return as_line(distrust_text(cases)) + as_line(low_power_text(cases, compare_plans(cases)));
}

// Every case of a job has the findings on its hosts and links.
std::string finding_warnings(std::span<const CaseRecord> cases) {
  std::vector<std::string> warnings;
  for (const CaseRecord& record : cases) {
    for (const Finding& finding : record.findings) {
      std::string warning = warning_lines({finding});
      if (std::ranges::count(warnings, warning) == 0) warnings.push_back(std::move(warning));
    }
  }
  return join(warnings, "");
}

std::string doubts_on_plans(std::span<const CaseRecord> cases) {
  std::int64_t count = 0;
  double largest = 0;
  std::string whose;
  for (const CaseRecord& record : cases) {
    if (std::ranges::count(record.flags, "plan_sensitive") == 0 || !record.other_plan ||
        !record.predicted_ns)
      continue;
    ++count;
    const double change = record.other_plan->predicted_ns / *record.predicted_ns - 1;
    if (std::abs(change) < std::abs(largest)) continue;
    largest = change;
    whose = record.strategy + " on " + record.workload +
            (record.compressor == "none" ? "" : " with " + record.compressor);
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

std::string pooled_job_table(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const bool has_baseline = verdict.rankings.front().job_baseline.has_value();
  std::vector<std::vector<std::string>> rows;
  for (const JobRanking& ranking : verdict.rankings) {
    for (const RankedCase& row : ranking.rows) {
      const Interval step = row.interval_ns.value_or(Interval{});
      const std::optional<StepChange> change = verdict.shown_change(row);
      std::string against = row.index == ranking.baseline ? "baseline" : "-";
      if (!has_baseline) against = change_text(row.step_ns / ranking.rows[0].step_ns - 1);
      if (change && change->interval) {
        against = fmt::format("{} [{}, {}]", change_text(change->value),
                              fixed(100 * change->interval->low, 1),
                              fixed(100 * change->interval->high, 1));
      }
      rows.push_back({row.label, ranking.compressor,
                      fmt::format("{} [{}, {}]", fixed(row.step_ns / 1e6, 1),
                                  fixed(step.low / 1e6, 1), fixed(step.high / 1e6, 1)),
                      against, needs_remark(row.needs)});
    }
  }
  return wrapped_line(setting_label(cases.front()) + " (times in ms)") +
         format_table({"strategy", "compressor", "step [95 %]",
                       has_baseline ? "vs DDP [95 %]" : "over fastest", "remarks"},
                      rows, 2, LastColumn::kRemarks) +
         "\n";
}

}  // namespace

std::string run_tables(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const bool one_job = verdict.jobs == 1;
  return fit_to_terminal((one_job ? doubts_on_times(cases) : "") + job_tables(cases, verdict) +
                         (one_job ? finding_warnings(cases) : "") + doubts_on_plans(cases));
}

std::string run_summary(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  if (verdict.jobs == 1) return as_line(headlines_text(cases, verdict));
  const std::string warnings = fit_to_terminal(finding_warnings(cases) + doubts_on_times(cases));
  return tables_of_several_jobs(cases, verdict) +
         as_line(warnings + headlines_text(cases, verdict));
}

std::string pooled_summary(std::span<const std::span<const CaseRecord>> launches,
                           const StrategyVerdict& verdict) {
  if (verdict.headlines.empty()) return "";
  const std::span<const CaseRecord> cases = launches.front();
  std::vector<CaseRecord> all;
  for (const auto launch : launches) all.insert(all.end(), launch.begin(), launch.end());
  return wrapped_line(fmt::format("{} launches together. The intervals are those between them.",
                                  launches.size())) +
         (verdict.jobs == 1 ? pooled_job_table(cases, verdict)
                            : tables_of_several_jobs(cases, verdict)) +
         fit_to_terminal(finding_warnings(all) + as_line(distrust_text(all))) +
         headlines_text(cases, verdict) + "\n";
}

}  // namespace mergewise
