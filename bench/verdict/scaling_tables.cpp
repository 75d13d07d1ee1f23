// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/scaling_tables.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/versus.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {
namespace {

constexpr std::size_t kMostGrids = 2;

std::vector<std::string> scaled_workloads(std::span<const CaseRecord> cases) {
  std::vector<std::string> workloads;
  for (const CaseRecord& record : cases) add_if_new(workloads, workload_label(record));
  return workloads;
}

std::string estimate_cell(const Estimate& estimate, double factor, int digits) {
  if (estimate.value) return fixed(factor * *estimate.value, digits);
  return estimate.low ? ">" + fixed(factor * *estimate.low, digits) : "-";
}

std::string throughput_cell(const Estimate& samples) {
  return estimate_cell(samples, 1, samples.value.value_or(samples.low.value_or(0)) < 100 ? 1 : 0);
}

ScalingGrid::Network network_column(const CaseRecord& record) {
  const JobRecord& job = record.job;
  if (job.cluster.empty()) return {record.timed.link ? "emulated link" : "real network", ""};
  if (job.gbps <= 0) return {job.cluster, ""};
  return {job.cluster, fmt::format("{:.4g}, {:.4g}us", job.gbps, job.latency_us.value_or(0))};
}

void add_point(ScalingGrid& grid, const CaseRecord& record, std::size_t job) {
  const ScalingGrid::Network own = network_column(record);
  auto network = std::ranges::find_if(grid.networks, [&](const ScalingGrid::Network& known) {
    return known.name == own.name && known.rate_and_latency == own.rate_and_latency;
  });
  if (network == grid.networks.end()) network = grid.networks.insert(network, own);
  if (std::ranges::contains(network->points, job, &ScalingGrid::Point::job)) return;
  network->points.push_back(
      {.ranks = record.job.ranks, .running_ranks = record.job.running_ranks, .job = job});
  std::ranges::stable_sort(network->points, {}, &ScalingGrid::Point::ranks);
}

void add_cells(ScalingGrid& grid, const StrategyVerdict& verdict) {
  for (ScalingGrid::Line& line : grid.lines) {
    std::map<std::size_t, const CaseRow*> of_jobs;
    for (const std::size_t i : line.cases) of_jobs[verdict.ranking_of(i).job] = &verdict.rows[i];
    for (const ScalingGrid::Network& network : grid.networks) {
      std::vector<std::string>& cells = line.cells.emplace_back();
      for (const ScalingGrid::Point& point : network.points) {
        const CaseRow* const row = of_jobs.contains(point.job) ? of_jobs.at(point.job) : nullptr;
        if (row == nullptr || row->status != CaseStatus::kOk) {
          cells.emplace_back("-");
        } else {
          cells.push_back(grid.has_efficiency ? estimate_cell(row->efficiency, 100, 0)
                                              : throughput_cell(row->samples_per_s));
        }
      }
    }
  }
}

ScalingGrid grid_of(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                    const std::string& workload) {
  ScalingGrid grid{.workload = workload};
  for (const JobRanking& ranking : verdict.rankings) {
    const CaseRecord& first = cases[ranking.cases.front()];
    if (first.job.ranks == 1 || workload_label(first) != workload) continue;
    add_point(grid, first, ranking.job);
    for (const std::size_t i : ranking.cases) {
      if (is_swept(cases[i])) continue;
      const CaseRow& row = verdict.rows[i];
      grid.has_efficiency = grid.has_efficiency || row.efficiency.value || row.efficiency.low;
      auto line = std::ranges::find_if(grid.lines, [&](const ScalingGrid::Line& known) {
        return known.label == row.label && known.compressor == ranking.compressor;
      });
      if (line == grid.lines.end()) line = grid.lines.insert(line, {row.label, ranking.compressor});
      line->cases.push_back(i);
    }
  }
  add_cells(grid, verdict);
  return grid;
}

std::string standing_remark(Standing standing) {
  if (standing == Standing::kWinner || standing == Standing::kAlone) return "";
  return standing == Standing::kTie ? " (tie)" : " (unclear)";
}

// A flag can give a named network any rate, so its name never stands without one.
std::string leader_network(std::span<const CaseRecord> cases, const CaseRecord& record) {
  const JobRecord& job = record.job;
  std::string name = network_column(record).name;
  if (job.cluster.empty() || job.gbps <= 0) return name;
  name += fmt::format(", {:.4g} Gbit/s", job.gbps);
  const bool has_latencies = std::ranges::any_of(cases, [&](const CaseRecord& other) {
    return other.job.cluster == job.cluster && other.job.latency_us != job.latency_us;
  });
  return has_latencies ? name + fmt::format(", {:.4g}us", job.latency_us.value_or(0)) : name;
}

std::string leader_change(const JobRanking& ranking, std::size_t leader) {
  if (leader == ranking.baseline) return "baseline";
  const RankedCase* const row = ranking.row_of(leader);
  if (row == nullptr || !row->change) return "-";
  return bounded_change(*row->change, std::ranges::contains(ranking.machine_bound, leader),
                        std::ranges::contains(ranking.machine_bound, ranking.baseline));
}

}  // namespace

bool has_scaling_tables(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::set<int> ranks;
  std::set<std::tuple<std::string, double, std::optional<double>>> networks;
  bool has_figures = false;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const JobRecord& job = cases[i].job;
    if (job.ratio_fit) return false;
    ranks.insert(job.ranks);
    if (is_on_named_network(cases[i])) networks.emplace(job.cluster, job.gbps, job.latency_us);
    const Estimate& samples = verdict.rows[i].samples_per_s;
    has_figures = has_figures || (job.ranks > 1 && (samples.value || samples.low));
    // Other simulations describe a training on a cluster, and have their own tables.
    const bool is_replay = job.ranks == 1 || job.running_ranks > 0 ||
                           is_on_named_network(cases[i]) || job.cluster == kLinkOfARun;
    if (!is_replay) return false;
  }
  return has_figures && (ranks.size() > 1 || networks.size() > 1);
}

std::vector<ScalingGrid> scaling_grids(std::span<const CaseRecord> cases,
                                       const StrategyVerdict& verdict) {
  const std::vector<std::string> workloads = scaled_workloads(cases);
  std::vector<ScalingGrid> grids;
  if (workloads.size() > kMostGrids) return grids;
  for (const std::string& workload : workloads) grids.push_back(grid_of(cases, verdict, workload));
  std::erase_if(grids, [](const ScalingGrid& grid) { return grid.lines.empty(); });
  return grids;
}

ScalingLeaders scaling_leaders(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const JobRecord& largest =
      std::ranges::max_element(cases, {}, [](const CaseRecord& one) { return one.job.ranks; })->job;
  const bool names_workloads = scaled_workloads(cases).size() > 1;
  ScalingLeaders table{
      .ranks = largest.ranks,
      .header = {ranks_text(largest), "fastest", "speed-up", "samples/s", "vs-DDP"}};
  const bool has_intervals = verdict.basis != VerdictBasis::kPredicted;
  if (has_intervals) table.header.insert(table.header.begin() + 3, "95 %");
  if (!verdict.versus.empty()) table.header.push_back("vs-" + verdict.versus);
  for (const JobRanking& ranking : verdict.rankings) {
    const CaseRecord& first = cases[ranking.cases.front()];
    if (first.job.ranks != largest.ranks || !ranking.leader) continue;
    const std::size_t leader = *ranking.leader;
    const CaseRow& row = verdict.rows[leader];
    const Estimate& speedup = row.speedup;
    const int digits = largest.ranks < 10 ? 2 : 1;
    std::vector<std::string> cells{
        (names_workloads ? workload_label(first) + ", " : "") + leader_network(cases, first),
        case_name(cases[leader], row) + standing_remark(ranking.standing),
        estimate_cell(speedup, 1, digits)};
    if (has_intervals) {
      cells.push_back(speedup.low && speedup.high
                          ? fixed(*speedup.low, digits) + "-" + fixed(*speedup.high, digits)
                          : "-");
    }
    cells.push_back(throughput_cell(row.samples_per_s));
    cells.push_back(leader_change(ranking, leader));
    if (!verdict.versus.empty()) cells.push_back(versus_cell(cases, verdict, leader));
    table.lines.push_back({.index = leader, .cells = std::move(cells)});
  }
  return table;
}

std::string one_rank_sentence(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  if (scaled_workloads(cases).size() > 1) return "";
  const CaseRow* base = nullptr;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const CaseRow& row = verdict.rows[i];
    const bool is_plain = cases[i].job.ranks == 1 && cases[i].set.compressor == "none";
    if (is_plain && row.samples_per_s.value && (base == nullptr || row.is_default)) base = &row;
  }
  if (base == nullptr) return "";
  const JobRecord& job = cases.front().job;
  const Nanoseconds step =
      1e9 * static_cast<double>(job.batch * job.accumulation) / base->samples_per_s.value.value();
  return fmt::format("One rank takes {} ms, for {} samples/s.", step_in_ms(step, step),
                     throughput_cell(base->samples_per_s));
}

}  // namespace mergewise
