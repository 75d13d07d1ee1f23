// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/simulation_ranking.hpp"

#include "bench/analysis/simulation/memory_fit.hpp"
#include "bench/analysis/simulation/simulation_notes.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

namespace mergewise {
namespace {

std::string title_of(const CaseRecord& record) {
  return wrapped_line(fmt::format("Simulated: {} (times in ms){}", scenario_text(record),
                                  actual_ratio_text(record)));
}

std::vector<std::string> row_of(const CaseRecord& record, const std::string& label,
                                Nanoseconds least) {
  if (!record.predicted_ns) {
    return {label, "-", "-", "-",
            "-",   "-", "-", fmt::format("{}: {}", name_of(record.status), record.reason)};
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
      change_text(ranked_time(record) / least - 1),
      record.optimal_ns && *record.optimal_ns > 0 ? change_text(time / *record.optimal_ns - 1)
                                                  : "-",
      case_remarks(record)};
}

}  // namespace

std::string simulated_ranking(const std::vector<CaseRecord>& cases) {
  std::vector<std::string> tables;
  for (const SimulatedCases set : split_into_scenarios(cases)) {
    if (is_skipped(set[0].ratio_fit)) {
      tables.push_back(title_of(set[0]) + wrapped_line("Skipped: " + set[0].reason + "."));
      continue;
    }
    const Nanoseconds least = fastest_time(set);
    const std::vector<std::string> labels = labels_of(set);
    std::vector<std::size_t> order(set.size());
    std::iota(order.begin(), order.end(), std::size_t{0});
    std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
      return ranked_time(set[a]) < ranked_time(set[b]);
    });
    std::vector<std::vector<std::string>> rows;
    for (const std::size_t i : order) rows.push_back(row_of(set[i], labels[i], least));
    tables.push_back(memory_warning(set) + title_of(set.front()) +
                     format_table({"strategy", "buckets", "step", "cost of comm.", "hidden",
                                   "over fastest", "over optimum", "remarks"},
                                  rows) +
                     fit_to_terminal(bound_line(set)) + topology_text(set));
  }
  const std::string notes = fit_to_terminal(not_for_ddp_note(cases)) + modeled_costs_text(cases) +
                            scaled_costs_text(cases);
  return join(tables, "\n") + (tables.size() > 1 && !notes.empty() ? "\n" : "") + notes + "\n";
}

}  // namespace mergewise
