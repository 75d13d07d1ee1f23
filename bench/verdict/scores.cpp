// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/scores.hpp"

#include "bench/result/memory_flags.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/places.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <set>

namespace mergewise {
namespace {

// The time of a case that exceeds the GPU's memory is of no use to anyone.
std::map<std::string, const RankedCase*> usable_rows(const StepEvidence& evidence,
                                                     const JobRanking& ranking) {
  std::map<std::string, const RankedCase*> rows;
  for (const RankedCase& row : ranking.rows) {
    if (!exceeds_memory(evidence.cases()[row.index])) rows.try_emplace(row.label, &row);
  }
  return rows;
}

// Adds a row for each strategy that has a time in any of the jobs, in the order of the config.
void choose_strategies(const StepEvidence& evidence, const StrategyVerdict& verdict,
                       std::span<const std::size_t> candidates, Scores& scores) {
  const std::vector<JobRanking>& rankings = verdict.rankings;
  std::set<std::string> timed;
  for (const std::size_t k : candidates) {
    for (const auto& [label, row] : usable_rows(evidence, rankings[k])) timed.insert(label);
  }
  std::set<std::string> seen;
  for (const std::size_t k : candidates) {
    for (const std::size_t index : rankings[k].cases) {
      const std::string& label = verdict.rows[index].label;
      if (!seen.insert(label).second) continue;
      if (timed.contains(label)) {
        scores.rows.emplace_back().label = label;
      } else if (!rankings[k].rows.empty()) {
        scores.left_out_strategies.push_back(label);
      } else {
        // A job that was skipped whole has not resolved its options, so its labels can differ.
        seen.erase(label);
      }
    }
  }
}

void choose_jobs(const StepEvidence& evidence, const StrategyVerdict& verdict,
                 std::span<const std::size_t> candidates, Scores& scores) {
  const std::vector<JobRanking>& rankings = verdict.rankings;
  for (const std::size_t k : candidates) {
    const auto usable = usable_rows(evidence, rankings[k]);
    const auto& baseline = rankings[k].baseline;
    if (!baseline || exceeds_memory(evidence.cases()[*baseline]) ||
        usable.size() < scores.rows.size() ||
        (scores.comm_ratio && verdict.rows[*baseline].missed_ratio)) {
      scores.left_out_rankings.push_back(k);
      continue;
    }
    scores.rankings.push_back(k);
    for (ScoredStrategy& row : scores.rows) {
      const RankedCase& own = *usable.at(row.label);
      row.cases.push_back(own.index);
      row.needs = std::max(row.needs, own.needs);
    }
  }
}

std::optional<double> mean_bound_change(std::span<const JobRanking> rankings,
                                        std::span<const std::size_t> chosen) {
  std::vector<double> logs;
  for (const std::size_t k : chosen) {
    const std::optional<double>& change = rankings[k].bound_change;
    if (!change) return std::nullopt;
    logs.push_back(std::log1p(*change));
  }
  return std::expm1(mean(logs));
}

std::optional<double> mean_share(std::span<const CaseRow> rows, const CaseList& cases,
                                 std::optional<double> CaseRow::* member) {
  std::vector<double> shares;
  for (const std::size_t i : cases) {
    const std::optional<double>& share = rows[i].*member;
    if (!share) return std::nullopt;
    shares.push_back(*share);
  }
  return mean(shares);
}

// A timeline counts compression and decompression as packing.
std::optional<Nanoseconds> compression_time(const CaseRecord& record) {
  if (record.set.compressor == "none" || !record.recorded.breakdown)
    return record.predicted.compression_ns;
  for (const auto& [label, time] : record.recorded.breakdown->labels_ns) {
    if (label == "pack") return time;
  }
  return std::nullopt;
}

std::optional<std::pair<Nanoseconds, Nanoseconds>> latencies(const StepEvidence& evidence,
                                                             const CaseList& cases) {
  std::vector<Nanoseconds> all;
  for (const std::size_t i : cases) {
    const auto own = evidence.mean_of({i}, [](const CaseRecord& record) {
      return record.set.overlapped_latency_ns.or_else(
          [&] { return record.set.collective_latency_ns; });
    });
    if (!own) return std::nullopt;
    all.push_back(*own);
  }
  return std::pair(std::ranges::min(all), std::ranges::max(all));
}

std::optional<Scores> scores_over(const StepEvidence& evidence, const StrategyVerdict& verdict,
                                  std::span<const std::size_t> candidates,
                                  std::optional<double> comm_ratio) {
  const std::vector<JobRanking>& rankings = verdict.rankings;
  Scores scores{.compressor = rankings[candidates.front()].compressor, .comm_ratio = comm_ratio};
  choose_strategies(evidence, verdict, candidates, scores);
  choose_jobs(evidence, verdict, candidates, scores);
  if (scores.rankings.empty()) return std::nullopt;
  CaseList baselines;
  for (const std::size_t k : scores.rankings) baselines.push_back(rankings[k].baseline.value());
  for (ScoredStrategy& row : scores.rows) {
    if (row.cases != baselines) row.change = evidence.mean_change(row.cases, baselines);
    row.hidden = mean_share(verdict.rows, row.cases, &CaseRow::hidden);
    row.compute_slowdown = mean_share(verdict.rows, row.cases, &CaseRow::compute_slowdown);
    row.proven_slowdown = proven_slowdown(verdict.rows, row.cases);
    row.compression_ns = evidence.mean_of(row.cases, compression_time);
  }
  scores.latency_ns = latencies(evidence, baselines);
  std::ranges::stable_sort(scores.rows, {}, [](const ScoredStrategy& row) {
    return row.change ? row.change->value : 0;
  });
  scores.standing =
      assign_places(scores.rows, [&](const ScoredStrategy& later, const ScoredStrategy& earlier) {
        return evidence.mean_change(later.cases, earlier.cases).ordering;
      });
  // The score leaves out the jobs or the strategy of a machine-bound case, which may be the best.
  const bool is_open = std::ranges::any_of(
      candidates, [&](std::size_t k) { return !open_bounds(evidence, rankings[k]).empty(); });
  if (is_open) leave_open(scores.rows, scores.standing);
  scores.bound_change = mean_bound_change(rankings, scores.rankings);
  return scores;
}

}  // namespace

std::vector<Scores> score_strategies(const StepEvidence& evidence, const StrategyVerdict& verdict,
                                     const std::string& compressor) {
  const std::vector<JobRanking>& rankings = verdict.rankings;
  std::vector<std::size_t> all;
  std::map<double, std::vector<std::size_t>> by_ratio;
  std::set<std::tuple<std::string, double, std::optional<double>>> networks;
  for (std::size_t k = 0; k < rankings.size(); ++k) {
    const CaseRecord& first = evidence.cases()[rankings[k].cases[0]];
    if (is_on_named_network(first))
      networks.emplace(first.job.cluster, first.job.gbps, first.job.latency_us);
    if (rankings[k].compressor != compressor || is_of_one_rank(first)) continue;
    all.push_back(k);
    if (const auto ratio = requested_ratio(first.job.ratio_fit)) by_ratio[*ratio].push_back(k);
  }
  std::vector<Scores> found;
  const auto is_measured = [&](std::size_t k) { return !is_of_skipped_job(evidence, rankings[k]); };
  // The order of the strategies changes with the network, so a mean would hold on none of them.
  if (std::ranges::count_if(all, is_measured) < 2 || networks.size() > 1) return found;
  if (auto scores = scores_over(evidence, verdict, all, std::nullopt))
    found.push_back(std::move(*scores));
  for (const auto& [ratio, candidates] : by_ratio) {
    if (auto scores = scores_over(evidence, verdict, candidates, ratio))
      found.push_back(std::move(*scores));
  }
  return found;
}

}  // namespace mergewise
