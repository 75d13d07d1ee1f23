// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/terminal/simulation_summary.hpp"

#include "bench/core/median.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/tools/simulator/memory_fit.hpp"
#include "bench/tools/simulator/simulation_notes.hpp"
#include "bench/verdict/step_evidence.hpp"
#include "bench/verdict/summary_tables.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

constexpr std::size_t kMaxListedScenarios = 50;

// An iteration without compute on one rank takes no time, by every strategy alike.
double times_as_long(Nanoseconds time, Nanoseconds least) {
  return time == least ? 1 : time / least;
}

std::string workload_text(const CaseRecord& record) {
  std::string text = workload_label(record);
  if (!record.job.accelerator.empty()) text += fmt::format(", on {}", record.job.accelerator);
  return text;
}

const RankedCase* row_with_strategy(SimulatedCases cases, const JobRanking& scenario,
                                    const std::string& strategy) {
  const auto found = std::ranges::find(scenario.rows, strategy, [&](const RankedCase& row) {
    return cases[row.index].choice.strategy;
  });
  return found == scenario.rows.end() ? nullptr : &*found;
}

// Counts the scenarios in which a condition holds, and those in which it could be evaluated.
struct Tally {
  std::size_t holds = 0;
  std::size_t asked = 0;

  void add(bool held) {
    ++asked;
    if (held) ++holds;
  }
  [[nodiscard]] std::string text() const {
    return asked == 0 ? "-" : fmt::format("{} of {}", holds, asked);
  }
};

// The performance of one of the config's strategies over all scenarios in which it has a time.
struct StrategyStats {
  std::string label;
  Tally fastest{};
  Tally slower_than_wfbp{};
  Tally slower_than_single{};
  std::vector<double> over_fastest{};

  void count(SimulatedCases cases, const JobRanking& scenario, const RankedCase& row) {
    const auto compare = [&](const char* strategy, Tally& slower) {
      if (const RankedCase* other = row_with_strategy(cases, scenario, strategy))
        slower.add(predicted_ordering(row.step_ns, other->step_ns) == Ordering::kSlower);
    };
    fastest.add(row.leads);
    over_fastest.push_back(times_as_long(row.step_ns, scenario.rows[0].step_ns) - 1);
    compare("wfbp", slower_than_wfbp);
    compare("single", slower_than_single);
  }
};

std::string strategies_table(SimulatedCases cases, const StrategyVerdict& verdict) {
  const std::vector<JobRanking>& scenarios = verdict.rankings;
  std::vector<StrategyStats> all_stats;
  for (const std::size_t index : scenarios.front().cases)
    all_stats.push_back({verdict.rows[index].label});
  for (const JobRanking& scenario : scenarios) {
    for (const RankedCase& row : scenario.rows) {
      auto stats = std::ranges::find(all_stats, row.label, &StrategyStats::label);
      if (stats == all_stats.end()) stats = all_stats.insert(stats, {row.label});
      stats->count(cases, scenario, row);
    }
  }
  std::ranges::stable_sort(all_stats, std::greater<>(),
                           [](const StrategyStats& stats) { return stats.fastest.holds; });
  // Next to the scores against DDP's default, the fastest would be a second baseline.
  const bool against_fastest = std::ranges::none_of(
      scenarios, [](const JobRanking& scenario) { return scenario.baseline.has_value(); });
  std::vector<std::string> header{"strategy", "fastest or equal in", "slower than wfbp in",
                                  "slower than single in"};
  if (against_fastest)
    header.insert(header.begin() + 2, {"median over fastest", "worst over fastest"});
  std::vector<std::vector<std::string>> rows;
  for (const StrategyStats& stats : all_stats) {
    std::vector<std::string> row{stats.label, stats.fastest.text(), stats.slower_than_wfbp.text(),
                                 stats.slower_than_single.text()};
    const std::vector<double>& over = stats.over_fastest;
    if (against_fastest) {
      row.insert(row.begin() + 2, {over.empty() ? "-" : change_text(median(over)),
                                   over.empty() ? "-" : change_text(std::ranges::max(over))});
    }
    rows.push_back(std::move(row));
  }
  return format_table(header, rows);
}

// Whether merging is worth it, for one workload under one compressor.
std::vector<std::string> workload_row(SimulatedCases cases, std::span<const JobRanking> scenarios) {
  Tally by_wfbp;
  Tally by_single;
  std::vector<double> gains;
  for (const JobRanking& scenario : scenarios) {
    if (const RankedCase* single = row_with_strategy(cases, scenario, "single"))
      by_single.add(single->leads);
    const RankedCase* wfbp = row_with_strategy(cases, scenario, "wfbp");
    if (wfbp == nullptr) continue;
    by_wfbp.add(wfbp->leads);
    gains.push_back(times_as_long(wfbp->step_ns, scenario.rows[0].step_ns));
  }
  const auto factor = [&](double gain) { return fmt::format("{:.2f} x", gain); };
  const CaseRecord& first = cases[scenarios.front().cases.front()];
  return {workload_text(first),
          first.set.compressor,
          by_wfbp.text(),
          by_single.text(),
          gains.empty() ? "-" : factor(median(gains)),
          gains.empty() ? "-" : factor(*std::ranges::max_element(gains))};
}

// Returns "" if each workload has one scenario, and the table of gains has a row for each.
std::string workloads_table(SimulatedCases cases, std::span<const JobRanking> scenarios,
                            bool gains_are_listed) {
  std::vector<std::vector<std::string>> rows;
  for (std::size_t begin = 0; begin < scenarios.size();) {
    std::size_t end = begin + 1;
    while (end < scenarios.size() &&
           same_workload(cases[scenarios[begin].cases[0]], cases[scenarios[end].cases[0]]))
      ++end;
    rows.push_back(workload_row(cases, scenarios.subspan(begin, end - begin)));
    begin = end;
  }
  if (gains_are_listed && rows.size() == scenarios.size()) return "";
  return wrapped_line(
             "What bucketing gains over one all-reduce per tensor (wfbp), on all clusters and "
             "ranks:") +
         format_table({"workload", "compressor", "wfbp is fastest in", "single is fastest in",
                       "median speedup", "largest speedup"},
                      rows, 2) +
         "\n";
}

// Tabulates the gain over DDP's default in each scenario. Returns "" without DDP, or if there are
// too many scenarios.
std::string gains_table(SimulatedCases cases, const StrategyVerdict& verdict) {
  if (verdict.rankings.size() > kMaxListedScenarios) return "";
  std::vector<std::vector<std::string>> rows;
  for (const JobRanking& scenario : verdict.rankings) {
    if (!scenario.baseline) continue;
    const CaseRecord& ddp = cases[*scenario.baseline];
    const RankedCase& fastest = scenario.rows.front();
    const std::optional<StepChange> change = verdict.shown_change(fastest);
    std::string network = ddp.job.cluster.empty() ? "the profile's" : ddp.job.cluster;
    if (ddp.job.gbps > 0 && !ddp.job.one_node)
      network += fmt::format(" at {:.6g} Gbit/s", ddp.job.gbps);
    rows.push_back({workload_text(ddp), ddp.set.compressor, network,
                    fmt::format("{}", ddp.job.ranks),
                    time_cell(ddp.predicted.step_ns.value_or(0)) +
                        (exceeds_memory(ddp) ? " (exceeds memory)" : ""),
                    time_cell(fastest.step_ns), change_text(change ? change->value : 0)});
  }
  if (rows.empty()) return "";
  return wrapped_line("The fastest strategy against DDP's default:") +
         format_table(
             {"workload", "compressor", "cluster", "ranks", "ddp, ms", "fastest, ms", "vs DDP"},
             rows, 3) +
         "\n";
}

}  // namespace

std::string simulated_summary(const Result& result) {
  const SimulatedCases cases = result.cases;
  const std::vector<JobRanking>& scenarios = result.verdict.rankings;
  const std::string gains = gains_table(cases, result.verdict);
  return memory_warning(cases) +
         fmt::format(
             "Simulated, nothing was run: {} cases, {} strategies on {} combinations of workload, "
             "cluster, ranks and compressor.\n"
             "Times that differ by less than {:.0f} % count as equal.\n\n",
             cases.size(), scenarios.front().cases.size(), scenarios.size(), kMinDifference * 100) +
         strategies_table(cases, result.verdict) + "\n" +
         workloads_table(cases, scenarios, !gains.empty()) + gains + remarks_text(cases);
}

}  // namespace mergewise
