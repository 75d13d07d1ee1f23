// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/terminal/simulation_ranking.hpp"

#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/tools/simulator/memory_fit.hpp"
#include "bench/tools/simulator/simulation_notes.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/job_tables.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

std::string title_of(const CaseRecord& record, const CaseRow& row) {
  return wrapped_line(fmt::format("Simulated: {} (times in ms){}", scenario_text(record),
                                  actual_ratio_text(record, row)));
}

std::vector<std::string> scenario_cells(const CaseRecord& record, const CaseRow& row,
                                        const std::string& change) {
  if (!record.predicted.step_ns) return {row.label, "-", "-", "-", "-", "-", status_remark(row)};
  const Nanoseconds time = *record.predicted.step_ns;
  return {row.label,
          buckets_text(row),
          time_cell(time),
          time_cell(time - record.compute_alone_ns.value_or(0)),
          hidden_text(row),
          change,
          case_remarks(record, row)};
}

std::string scenario_table(const Result& result, const JobRanking& scenario) {
  const SimulatedCases set = cases_in(result.cases, scenario);
  const std::string title = title_of(set[0], result.verdict.rows[scenario.cases[0]]);
  if (is_skipped(set[0].job.ratio_fit))
    return title + wrapped_line("Skipped: " + set[0].outcome.reason + ".");
  const bool has_baseline = result.verdict.shown_baseline(scenario).has_value();
  const auto change_of = [&](std::size_t index) -> std::string {
    if (has_baseline) return change_cell(result.verdict, index);
    const RankedCase* const row = scenario.row_of(index);
    return row == nullptr ? "-" : change_text(row->step_ns / scenario.rows[0].step_ns - 1);
  };
  std::vector<std::vector<std::string>> rows;
  for (const std::size_t index : cases_in_table_order(scenario))
    rows.push_back(
        scenario_cells(result.cases[index], result.verdict.rows[index], change_of(index)));
  return memory_warning(set) + title +
         format_table({"strategy", "buckets", "step", "added", "hidden",
                       has_baseline ? "vs DDP" : "over fastest", "remarks"},
                      rows, 1, LastColumn::kRemarks) +
         fit_to_terminal(bound_lines(result.cases, {&scenario, 1}) +
                         optimum_line(result.cases, scenario)) +
         topology_text(set);
}

}  // namespace

std::string simulated_ranking(const Result& result) {
  const std::vector<CaseRecord>& cases = result.cases;
  std::vector<std::string> tables;
  for (const JobRanking& scenario : result.verdict.rankings)
    tables.push_back(scenario_table(result, scenario));
  const std::string densities = densities_text(cases, result.verdict.rows);
  const std::string notes = fit_to_terminal(plan_notes(cases, result.verdict.rows)) +
                            (densities.empty() ? "" : wrapped_line(densities)) +
                            modeled_costs_text(cases) + scaled_costs_text(cases);
  return join(tables, "\n") + (tables.size() > 1 && !notes.empty() ? "\n" : "") + notes + "\n";
}

}  // namespace mergewise
