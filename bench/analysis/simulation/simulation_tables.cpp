// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/simulation_tables.hpp"

#include "bench/analysis/simulation/memory_fit.hpp"
#include "bench/core/median.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/measure/result/case_labels.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <numeric>
#include <set>
#include <span>

namespace mergewise {
namespace {

using Cases = std::span<const CaseRecord>;

constexpr double kSame = 0.01;  // Times closer than this count as equal, as in the reports.
constexpr std::size_t kMaxListedScenarios = 50;

Nanoseconds time_of(const CaseRecord& record) {
  constexpr double kLast = std::numeric_limits<double>::infinity();
  return is_ranked(record) ? record.predicted_ns.value_or(kLast) : kLast;
}

std::string milliseconds(Nanoseconds time) { return fmt::format("{:.2f}", time / 1e6); }

std::string percent(double part) {
  return std::isfinite(part) ? fmt::format("{:+.1f} %", part * 100) : "-";
}

// An iteration without compute on one rank takes no time, by every strategy alike.
double times_as_long(Nanoseconds time, Nanoseconds least) {
  return time == least ? 1 : time / least;
}

bool is_wasteful(const CaseRecord& record) {
  return std::count(record.flags.begin(), record.flags.end(), "sends_more") > 0;
}

bool has_scaled_costs(const CaseRecord& record) {
  return std::count(record.flags.begin(), record.flags.end(), "costs_scaled") > 0;
}

std::string remark_of(const CaseRecord& record) {
  std::vector<std::string> remarks;
  if (exceeds_memory(record)) remarks.emplace_back("exceeds memory");
  if (!is_ranked(record)) remarks.emplace_back("not ranked");
  if (has_scaled_costs(record)) remarks.emplace_back("costs scaled");
  if (is_wasteful(record)) remarks.emplace_back("sends more than none");
  return join(remarks);
}

std::string topology_text(Cases cases) {
  const auto flat = std::ranges::count(cases, "flat", &CaseRecord::topology);
  const auto hierarchical = std::ranges::count(cases, "hierarchical", &CaseRecord::topology);
  if (flat + hierarchical == 0) return "";
  if (hierarchical == 0) return "The quantized exchange is flat, among all ranks.\n";
  return wrapped_line(fmt::format(
      "The quantized exchange is hierarchical: the GPUs of a node first sum their gradients.{}",
      flat == 0 ? "" : fmt::format(" In {} it is flat, among all ranks.", counted(flat, "case"))));
}

std::string scaled_text(Cases cases) {
  const auto count = std::count_if(cases.begin(), cases.end(), has_scaled_costs);
  if (count == 0) return "";
  return wrapped_line(
      fmt::format("In {} the costs are scaled: a size, rank count or collective was not measured, "
                  "so it is a formula scaled to the nearest measurement.",
                  counted(count, "case")));
}

bool same_workload(const CaseRecord& a, const CaseRecord& b) {
  return a.workload == b.workload && a.batch == b.batch && a.accelerator == b.accelerator &&
         a.compressor == b.compressor;
}

bool same_scenario(const CaseRecord& a, const CaseRecord& b) {
  return same_workload(a, b) && a.cluster == b.cluster && a.gbps == b.gbps && a.ranks == b.ranks;
}

// Splits the cases into scenarios, which are runs of cases that differ only in their strategy.
std::vector<Cases> split_into_scenarios(Cases cases) {
  std::vector<Cases> scenarios;
  std::size_t begin = 0;
  for (std::size_t end = 1; end <= cases.size(); ++end) {
    if (end < cases.size() && same_scenario(cases[begin], cases[end])) continue;
    scenarios.push_back(cases.subspan(begin, end - begin));
    begin = end;
  }
  return scenarios;
}

Nanoseconds fastest(Cases set) {
  const auto least = std::min_element(
      set.begin(), set.end(),
      [](const CaseRecord& a, const CaseRecord& b) { return time_of(a) < time_of(b); });
  return time_of(*least);
}

std::string workload_text(const CaseRecord& record) {
  std::string text = workload_label(record);
  if (!record.accelerator.empty()) text += fmt::format(", on {}", record.accelerator);
  return text;
}

std::string scenario_text(const CaseRecord& record) {
  return fmt::format("{}{}, compressor {}", setting_label(record),
                     record.cluster.empty() ? ", the profile's own costs" : "", record.compressor);
}

std::string title_of(const CaseRecord& record) {
  return wrapped_line(fmt::format("Simulated: {} (times in ms)", scenario_text(record)));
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
      milliseconds(time),
      milliseconds(time - record.compute_alone_ns.value_or(0)),
      sends ? fmt::format("{:.0f} %",
                          100 * std::max(0.0, 1 - timeline.exposed_ns / timeline.comm_busy_ns))
            : "-",
      percent(time_of(record) / least - 1),
      record.optimal_ns && *record.optimal_ns > 0 ? percent(time / *record.optimal_ns - 1) : "-",
      remark_of(record)};
}

const CaseRecord* find(Cases set, const std::string& strategy) {
  const auto found = std::find_if(set.begin(), set.end(), [&](const CaseRecord& record) {
    return record.strategy == strategy && record.predicted_ns;
  });
  return found == set.end() ? nullptr : &*found;
}

bool is_slower(const CaseRecord& record, Nanoseconds time) {
  return time_of(record) / time - 1 >= kSame;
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

  void count(const CaseRecord& record, Cases set, Nanoseconds least) {
    if (!record.predicted_ns || !is_ranked(record)) return;
    const auto compare = [&](const char* strategy, Tally& slower) {
      const CaseRecord* other = find(set, strategy);
      if (other != nullptr) slower.add(is_slower(record, time_of(*other)));
    };
    over_fastest.push_back(times_as_long(time_of(record), least) - 1);
    fastest.add(is_fastest(record, least));
    compare("wfbp", slower_than_wfbp);
    compare("single", slower_than_single);
  }

  [[nodiscard]] std::vector<std::string> row() const {
    const bool known = !over_fastest.empty();
    return {label,
            fastest.text(),
            known ? percent(median(over_fastest)) : "-",
            known ? percent(*std::max_element(over_fastest.begin(), over_fastest.end())) : "-",
            slower_than_wfbp.text(),
            slower_than_single.text()};
  }
};

std::string strategies_table(const std::vector<Cases>& scenarios) {
  std::vector<StrategyStats> all_stats;
  for (const std::string& label : labels_of(scenarios.front()))
    all_stats.emplace_back().label = label;
  for (const Cases set : scenarios) {
    const Nanoseconds least = fastest(set);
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
std::vector<std::string> workload_row(std::span<const Cases> scenarios) {
  Tally by_wfbp;
  Tally by_single;
  std::vector<double> gains;
  for (const Cases set : scenarios) {
    const Nanoseconds least = fastest(set);
    if (const CaseRecord* single = find(set, "single")) by_single.add(is_fastest(*single, least));
    const CaseRecord* wfbp = find(set, "wfbp");
    if (wfbp == nullptr) continue;
    by_wfbp.add(is_fastest(*wfbp, least));
    gains.push_back(times_as_long(time_of(*wfbp), least));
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
std::string workloads_table(const std::vector<Cases>& scenarios, bool gains_are_listed) {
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
const CaseRecord* default_ddp(Cases set) {
  const auto ddp = std::find_if(set.begin(), set.end(), [](const CaseRecord& record) {
    return record.strategy == kDdpBaseline && record.predicted_ns &&
           record.options == make_strategy(kDdpBaseline)->recorded({});
  });
  return ddp == set.end() ? nullptr : &*ddp;
}

// Tabulates the gain over DDP's default in each scenario. Returns "" without DDP, or if there are
// too many scenarios.
std::string gains_table(const std::vector<Cases>& scenarios) {
  if (scenarios.size() > kMaxListedScenarios) return "";
  std::vector<std::vector<std::string>> rows;
  for (const Cases set : scenarios) {
    const CaseRecord* ddp = default_ddp(set);
    if (ddp == nullptr) continue;
    const Nanoseconds least = fastest(set);
    std::string network = ddp->cluster.empty() ? "the profile's" : ddp->cluster;
    if (ddp->gbps > 0 && !ddp->one_node) network += fmt::format(" at {:.6g} Gbit/s", ddp->gbps);
    rows.push_back({workload_text(*ddp), ddp->compressor, network, fmt::format("{}", ddp->ranks),
                    milliseconds(time_of(*ddp)) + (exceeds_memory(*ddp) ? " (exceeds memory)" : ""),
                    milliseconds(least), percent(times_as_long(time_of(*ddp), least) - 1)});
  }
  if (rows.empty()) return "";
  return wrapped_line("DDP's default against the fastest strategy:") +
         format_table({"workload", "compressor", "cluster", "ranks", "ddp, ms", "fastest, ms",
                       "ddp over fastest"},
                      rows, 3) +
         "\n";
}

std::string modelled_text(Cases cases) {
  std::set<std::string> compressors;
  std::set<std::string> accelerators;
  for (const CaseRecord& record : cases) {
    if (record.compression_modelled_on.empty()) continue;
    compressors.insert(record.compressor);
    accelerators.insert(record.compression_modelled_on);
  }
  if (compressors.empty()) return "";
  return wrapped_line(fmt::format(
      "The costs of {} are modeled, not measured: our kernels' launches and bytes on {}.",
      fmt::join(compressors, ", "), fmt::join(accelerators, ", ")));
}

// A reason ends in its advice, after a colon. Reasons with the same advice share one footnote.
std::string skipped_text(Cases cases) {
  std::map<std::string, std::size_t> reasons;
  for (const CaseRecord& record : cases) {
    if (record.predicted_ns) continue;
    // A reason that holds for all workloads is then given once.
    const std::string own = fmt::format("profile '{}'", record.workload);
    ++reasons[record.reason.starts_with(own) ? "the workload" + record.reason.substr(own.size())
                                             : record.reason];
  }
  std::vector<std::string> causes;
  std::vector<std::string> advice;
  for (const auto& [reason, count] : reasons) {
    const std::size_t colon = reason.rfind(": ");
    const std::size_t begin = colon == std::string::npos ? reason.size() : colon + 2;
    causes.push_back(
        fmt::format("Skipped {}: {}", counted(count, "case"), reason.substr(0, begin)));
    advice.push_back(reason.substr(begin));
  }
  const std::string footnotes = extract_footnotes(advice);
  std::string text;
  for (std::size_t i = 0; i < causes.size(); ++i) text += wrapped_line(causes[i] + advice[i]);
  return text + footnotes;
}

std::string remarks_text(Cases cases) {
  std::string text = modelled_text(cases) + topology_text(cases) + scaled_text(cases);
  if (const auto count = std::count_if(cases.begin(), cases.end(), is_wasteful); count > 0) {
    text +=
        wrapped_line(fmt::format("In {}, the compressor sends more bytes than no compression does.",
                                 counted(count, "case")));
  }
  return text + skipped_text(cases);
}

}  // namespace

std::string skipped_scenarios(const std::vector<CaseRecord>& cases) {
  std::vector<CaseRecord> unanswered;
  for (const Cases set : split_into_scenarios(cases)) {
    if (!std::isfinite(fastest(set))) unanswered.push_back(set.front());
  }
  return skipped_text(unanswered);
}

std::string simulated_assumptions(const CaseRecord& record) {
  const Cases one(&record, 1);
  return wrapped_line("Simulated: " + scenario_text(record)) + memory_warning(one) +
         modelled_text(one) + scaled_text(one);
}

std::string simulated_ranking(const std::vector<CaseRecord>& cases) {
  std::vector<std::string> tables;
  for (const Cases set : split_into_scenarios(cases)) {
    const Nanoseconds least = fastest(set);
    const std::vector<std::string> labels = labels_of(set);
    std::vector<std::size_t> order(set.size());
    std::iota(order.begin(), order.end(), std::size_t{0});
    std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
      return time_of(set[a]) < time_of(set[b]);
    });
    std::vector<std::vector<std::string>> rows;
    for (const std::size_t i : order) rows.push_back(row_of(set[i], labels[i], least));
    tables.push_back(memory_warning(set) + title_of(set.front()) +
                     format_table({"strategy", "buckets", "step", "cost of comm.", "hidden",
                                   "over fastest", "over optimum", "remarks"},
                                  rows) +
                     topology_text(set));
  }
  const std::string notes = modelled_text(cases) + scaled_text(cases);
  return join(tables, "\n") + (tables.size() > 1 && !notes.empty() ? "\n" : "") + notes + "\n";
}

std::string simulated_summary(const std::vector<CaseRecord>& cases) {
  const std::vector<Cases> scenarios = split_into_scenarios(cases);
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

}  // namespace mergewise
