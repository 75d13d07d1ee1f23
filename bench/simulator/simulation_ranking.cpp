// SPDX-License-Identifier: Apache-2.0
#include "bench/simulator/simulation_ranking.hpp"

#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/simulator/memory_fit.hpp"
#include "bench/simulator/simulation_notes.hpp"
#include "bench/verdict/baseline.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/job_tables.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

std::string title_of(const CaseRecord& record) {
  return wrapped_line(fmt::format("Simulated: {} (times in ms){}", scenario_text(record),
                                  actual_ratio_text(record)));
}

std::vector<std::string> row_of(const CaseRecord& record, const std::string& label,
                                const std::string& change) {
  if (!record.predicted_ns) {
    return {label,
            "-",
            "-",
            "-",
            "-",
            "-",
            fmt::format("{}: {}", name_of(record.status), record.reason)};
  }
  const Timeline& timeline = record.predicted;
  const Nanoseconds time = timeline.iteration_ns;
  const bool sends = timeline.comm_busy_ns > 0;
  return {
      label,
      record.plan.groups.empty() ? "-" : fmt::format("{}", record.plan.ends().size()),
      time_cell(time),
      time_cell(time - record.compute_alone_ns.value_or(0)),
      sends ? percent_text(std::max(0.0, 1 - timeline.exposed_ns / timeline.comm_busy_ns), 0) : "-",
      change,
      case_remarks(record)};
}

std::string scenario_table(const Result& result, const JobRanking& scenario) {
  const SimulatedCases set = cases_in(result.cases, scenario);
  if (is_skipped(set[0].ratio_fit))
    return title_of(set[0]) + wrapped_line("Skipped: " + set[0].reason + ".");
  const bool has_baseline =
      (result.verdict.jobs == 1 ? scenario.job_baseline : scenario.baseline).has_value();
  const auto change_of = [&](std::size_t index) -> std::string {
    if (has_baseline) return change_cell(result.verdict, index);
    const RankedCase* const row = scenario.row_of(index);
    return row == nullptr ? "-" : change_text(row->step_ns / scenario.rows[0].step_ns - 1);
  };
  const std::vector<std::string> labels = strategy_labels(set);
  std::vector<std::vector<std::string>> rows;
  for (const std::size_t index : cases_in_table_order(scenario))
    rows.push_back(
        row_of(result.cases[index], labels[index - scenario.cases[0]], change_of(index)));
  return memory_warning(set) + title_of(set.front()) +
         format_table({"strategy", "buckets", "step", "cost of comm.", "hidden",
                       has_baseline ? "vs DDP" : "over fastest", "remarks"},
                      rows, 1, LastColumn::kRemarks) +
         fit_to_terminal(bound_line(set) + optimum_line(result.cases, scenario)) +
         topology_text(set);
}

}  // namespace

std::string simulated_ranking(const Result& result) {
  const std::vector<CaseRecord>& cases = result.cases;
  std::vector<std::string> tables;
  for (const JobRanking& scenario : result.verdict.rankings)
    tables.push_back(scenario_table(result, scenario));
  const std::string notes =
      fit_to_terminal(plan_notes(cases)) + modeled_costs_text(cases) + scaled_costs_text(cases);
  return join(tables, "\n") + (tables.size() > 1 && !notes.empty() ? "\n" : "") + notes + "\n";
}

}  // namespace mergewise
