// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/simulation_summary.hpp"

#include "bench/analysis/advice/advice_text.hpp"
#include "bench/analysis/simulation/memory_fit.hpp"
#include "bench/analysis/simulation/simulation_notes.hpp"
#include "bench/analysis/simulation/simulation_ranking.hpp"
#include "bench/core/median.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

constexpr double kSame = 0.01;  // Times closer than this count as equal, as in the reports.
constexpr std::size_t kMaxListedScenarios = 50;

// An iteration without compute on one rank takes no time, by every strategy alike.
double times_as_long(Nanoseconds time, Nanoseconds least) {
  return time == least ? 1 : time / least;
}

std::string workload_text(const CaseRecord& record) {
  std::string text = workload_label(record);
  if (!record.accelerator.empty()) text += fmt::format(", on {}", record.accelerator);
  return text;
}

const CaseRecord* find(SimulatedCases set, const std::string& strategy) {
  const auto found = std::find_if(set.begin(), set.end(), [&](const CaseRecord& record) {
    return record.strategy == strategy && record.predicted_ns;
  });
  return found == set.end() ? nullptr : &*found;
}

bool is_slower(const CaseRecord& record, Nanoseconds time) {
  return ranked_time(record) / time - 1 >= kSame;
}

bool is_fastest(const CaseRecord& record, Nanoseconds least) { return !is_slower(record, least); }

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
  Tally fastest;
  Tally slower_than_wfbp;
  Tally slower_than_single;
  std::vector<double> over_fastest;

  void count(const CaseRecord& record, SimulatedCases set, Nanoseconds least) {
    if (!record.predicted_ns || !is_ranked(record)) return;
    const auto compare = [&](const char* strategy, Tally& slower) {
      const CaseRecord* other = find(set, strategy);
      if (other != nullptr) slower.add(is_slower(record, ranked_time(*other)));
    };
    over_fastest.push_back(times_as_long(ranked_time(record), least) - 1);
    fastest.add(is_fastest(record, least));
    compare("wfbp", slower_than_wfbp);
    compare("single", slower_than_single);
  }

  [[nodiscard]] std::vector<std::string> row() const {
    const bool known = !over_fastest.empty();
    return {label,
            fastest.text(),
            known ? change_text(median(over_fastest)) : "-",
            known ? change_text(*std::max_element(over_fastest.begin(), over_fastest.end())) : "-",
            slower_than_wfbp.text(),
            slower_than_single.text()};
  }
};

std::string strategies_table(const std::vector<SimulatedCases>& scenarios) {
  std::vector<StrategyStats> all_stats;
  for (const std::string& label : labels_of(scenarios.front()))
    all_stats.emplace_back().label = label;
  for (const SimulatedCases set : scenarios) {
    const Nanoseconds least = fastest_time(set);
    for (std::size_t i = 0; i < set.size(); ++i) all_stats[i].count(set[i], set, least);
  }
  std::stable_sort(all_stats.begin(), all_stats.end(),
                   [](const StrategyStats& a, const StrategyStats& b) {
                     return a.fastest.holds > b.fastest.holds;
                   });
  std::vector<std::vector<std::string>> rows;
  for (const StrategyStats& stats : all_stats) rows.push_back(stats.row());
  return format_table({"strategy", "fastest or equal in", "median over fastest",
                       "worst over fastest", "slower than wfbp in", "slower than single in"},
                      rows);
}

// Whether merging is worth it, for one workload under one compressor.
std::vector<std::string> workload_row(std::span<const SimulatedCases> scenarios) {
  Tally by_wfbp;
  Tally by_single;
  std::vector<double> gains;
  for (const SimulatedCases set : scenarios) {
    const Nanoseconds least = fastest_time(set);
    if (const CaseRecord* single = find(set, "single")) by_single.add(is_fastest(*single, least));
    const CaseRecord* wfbp = find(set, "wfbp");
    if (wfbp == nullptr) continue;
    by_wfbp.add(is_fastest(*wfbp, least));
    gains.push_back(times_as_long(ranked_time(*wfbp), least));
  }
  const auto factor = [&](double gain) { return fmt::format("{:.2f} x", gain); };
  const CaseRecord& first = scenarios.front().front();
  return {workload_text(first),
          first.compressor,
          by_wfbp.text(),
          by_single.text(),
          gains.empty() ? "-" : factor(median(gains)),
          gains.empty() ? "-" : factor(*std::max_element(gains.begin(), gains.end()))};
}

// Returns "" if each workload has one scenario, and the table of gains has a row for each.
std::string workloads_table(const std::vector<SimulatedCases>& scenarios, bool gains_are_listed) {
  std::vector<std::vector<std::string>> rows;
  for (std::size_t begin = 0; begin < scenarios.size();) {
    std::size_t end = begin + 1;
    while (end < scenarios.size() &&
           same_workload(scenarios[begin].front(), scenarios[end].front()))
      ++end;
    rows.push_back(workload_row(std::span(scenarios).subspan(begin, end - begin)));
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

// Returns the case of DDP with its default options, or null if it has no time.
const CaseRecord* default_ddp(SimulatedCases set) {
  const auto ddp = std::find_if(set.begin(), set.end(), [](const CaseRecord& record) {
    return record.strategy == kDdpBaseline && record.predicted_ns &&
           record.options == make_strategy(kDdpBaseline)->recorded({});
  });
  return ddp == set.end() ? nullptr : &*ddp;
}

// Tabulates the gain over DDP's default in each scenario. Returns "" without DDP, or if there are
// too many scenarios.
std::string gains_table(const std::vector<SimulatedCases>& scenarios) {
  if (scenarios.size() > kMaxListedScenarios) return "";
  std::vector<std::vector<std::string>> rows;
  for (const SimulatedCases set : scenarios) {
    const CaseRecord* ddp = default_ddp(set);
    if (ddp == nullptr) continue;
    const Nanoseconds least = fastest_time(set);
    std::string network = ddp->cluster.empty() ? "the profile's" : ddp->cluster;
    if (ddp->gbps > 0 && !ddp->one_node) network += fmt::format(" at {:.6g} Gbit/s", ddp->gbps);
    rows.push_back(
        {workload_text(*ddp), ddp->compressor, network, fmt::format("{}", ddp->ranks),
         time_cell(ranked_time(*ddp)) + (exceeds_memory(*ddp) ? " (exceeds memory)" : ""),
         time_cell(least), change_text(times_as_long(ranked_time(*ddp), least) - 1)});
  }
  if (rows.empty()) return "";
  return wrapped_line("DDP's default against the fastest strategy:") +
         format_table({"workload", "compressor", "cluster", "ranks", "ddp, ms", "fastest, ms",
                       "ddp over fastest"},
                      rows, 3) +
         "\n";
}

}  // namespace

std::string simulated_summary(const std::vector<CaseRecord>& cases) {
  const std::vector<SimulatedCases> scenarios = split_into_scenarios(cases);
  const std::string gains = gains_table(scenarios);
  return memory_warning(cases) +
         fmt::format(
             "Simulated, nothing was run: {} cases, {} strategies on {} combinations of workload, "
             "cluster, ranks and compressor.\n"
             "Times that differ by less than {:.0f} % count as equal.\n\n",
             cases.size(), scenarios.front().size(), scenarios.size(), kSame * 100) +
         strategies_table(scenarios) + "\n" + workloads_table(scenarios, !gains.empty()) + gains +
         remarks_text(cases);
}

std::string simulation_text(const Result& result, bool all) {
  constexpr std::size_t kMaxListedCases = 100;  // more cases are summarized
  const std::vector<CaseRecord>& cases = result.cases;
  // If one reason skips all cases, the error says everything.
  const auto skipped_alike = [&](const CaseRecord& record) {
    return !record.predicted_ns && !is_skipped(record.ratio_fit) &&
           record.reason == cases.front().reason;
  };
  if (std::ranges::all_of(cases, skipped_alike)) return "";
  const std::string advice = advice_text(*result.advice);
  if (!all && !advice.empty()) {
    return skipped_scenarios(cases) + advice;
  }
  const bool few = cases.size() <= kMaxListedCases;
  return fit_to_terminal(few ? simulated_ranking(cases)
                             : simulated_summary(cases) + not_for_ddp_note(cases) + "\n") +
         advice;
}

}  // namespace mergewise
