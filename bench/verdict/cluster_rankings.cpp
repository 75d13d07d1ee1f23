// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/cluster_rankings.hpp"

#include "bench/result/memory_flags.hpp"
#include "bench/verdict/cluster_choice.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <tuple>

namespace mergewise {
namespace {

using ClusterJobs = std::vector<const JobRanking*>;

std::vector<ClusterJobs> jobs_by_cluster(std::span<const CaseRecord> cases,
                                         const StrategyVerdict& verdict) {
  const auto key_of = [](const CaseRecord& record) {
    return std::tuple(record.job.cluster, record.job.gbps, record.job.ranks, record.job.accelerator,
                      record.set.compressor, requested_ratio(record.job.ratio_fit));
  };
  std::map<decltype(key_of({})), std::size_t> places;
  std::vector<ClusterJobs> groups;
  for (const JobRanking& job : verdict.rankings) {
    const auto [place, is_new] =
        places.try_emplace(key_of(cases[job.cases.front()]), groups.size());
    if (is_new) groups.emplace_back();
    groups[place->second].push_back(&job);
  }
  return groups;
}

bool has_both_steps(const CaseRecord& record) {
  return record.predicted.step_ns > 0 && record.predicted.without_slowdown_ns > 0 &&
         !exceeds_memory(record) && !lacks_its_gather(record);
}

ChangePair changes_against(const StepPair& baseline, const StepPair& steps) {
  return {.with_slowdown = steps.predicted_ns / baseline.predicted_ns - 1,
          .without_slowdown = steps.without_slowdown_ns / baseline.without_slowdown_ns - 1};
}

// An all-reduce is a reduce-scatter and an all-gather, of four bytes each.
constexpr int kAllReducedBytes = 8;

bool counts_bytes(const CaseRecord& baseline) {
  return baseline.job.grad_dtype == DType::kFloat32 && baseline.set.compressor == "none" &&
         baseline.planned.sent_bytes > 0;
}

std::optional<int> bytes_per_parameter(const ClusterEntry& entry, const ClusterRanking& ranking,
                                       std::span<const CaseRecord> cases) {
  std::vector<double> shares;
  for (std::size_t job = 0; job < entry.cases.size(); ++job) {
    const CaseRecord& baseline = cases[ranking.baselines[job]];
    if (!counts_bytes(baseline)) return std::nullopt;
    const double sent = cases[entry.cases[job]].planned.sent_bytes.value_or(0);
    shares.push_back(entry.is_hook ? 0.5 : sent / baseline.planned.sent_bytes.value());
  }
  return static_cast<int>(std::lround(kAllReducedBytes * mean(shares)));
}

ChangePair geometric_means(const std::vector<ChangePair>& changes) {
  const auto mean_of = [&](double ChangePair::* assumption) {
    std::vector<double> logs;
    for (const ChangePair& change : changes) logs.push_back(std::log1p(change.*assumption));
    return std::expm1(mean(logs));
  };
  return {mean_of(&ChangePair::with_slowdown), mean_of(&ChangePair::without_slowdown)};
}

// All jobs of one compressor have the config's strategies in the same order.
void add_strategy_entry(ClusterRanking& ranking, std::span<const CaseRecord> cases,
                        std::span<const CaseRow> rows, const ClusterJobs& jobs,
                        std::size_t position) {
  ClusterEntry entry{rows[jobs.front()->cases[position]].label};
  for (const JobRanking* job : jobs) {
    if (position >= job->cases.size()) return;
    const std::size_t index = job->cases[position];
    const CaseRecord& record = cases[index];
    if (!has_both_steps(record)) return ranking.left_out_strategies.push_back(index);
    entry.cases.push_back(index);
    entry.changes.push_back(
        changes_against(steps_of(cases[job->baseline.value()]), steps_of(record)));
    entry.needs = std::max(entry.needs, record.planned.needs);
    entry.half_weights = entry.half_weights || rows[index].half_weights;
  }
  const auto in_any_job = [&](bool (*holds)(const CaseRecord&)) {
    return std::ranges::any_of(entry.cases, [&](std::size_t index) { return holds(cases[index]); });
  };
  if (in_any_job(rounds_gradients)) entry.kind = ClusterEntry::Kind::kLossy;
  if (in_any_job(lacks_mixed_precision)) entry.kind = ClusterEntry::Kind::kNeedsMixedPrecision;
  entry.score = geometric_means(entry.changes);
  ranking.entries.push_back(std::move(entry));
}

void add_hook_entry(ClusterRanking& ranking, std::span<const CaseRecord> cases) {
  ClusterEntry entry{
      .label = "", .kind = ClusterEntry::Kind::kLossy, .is_hook = true, .cases = ranking.baselines};
  for (const std::size_t index : ranking.baselines) {
    const std::optional<HookStep>& hook = cases[index].predicted.with_hook;
    if (!hook) return;
    entry.label = "ddp with the " + hook->compressor + " hook";
    entry.changes.push_back(
        changes_against(hook->uncompressed.value_or(steps_of(cases[index])), hook->steps));
  }
  entry.score = geometric_means(entry.changes);
  ranking.entries.push_back(std::move(entry));
}

bool is_near_the_best(const ClusterEntry& entry, const std::vector<ClusterEntry>& rivals) {
  const auto is_near = [&](double ChangePair::* assumption) {
    return std::ranges::all_of(rivals, [&](const ClusterEntry& rival) {
      return entry.score.*assumption - rival.score.*assumption < kMinLead;
    });
  };
  return is_near(&ChangePair::with_slowdown) || is_near(&ChangePair::without_slowdown);
}

bool always_loses(const ClusterEntry& entry) {
  return std::min(entry.score.with_slowdown, entry.score.without_slowdown) > 0;
}

// Whoever reads the leaders as safe choices must not end up slower than with DDP's default.
bool leads(const ClusterEntry& entry, const std::vector<ClusterEntry>& rivals) {
  const bool is_unsafe = always_loses(entry) && !std::ranges::all_of(rivals, always_loses);
  return !is_unsafe && is_near_the_best(entry, rivals);
}

// The leading group shares the first place, the best of the others and those near it the next, and
// so on.
void give_places(std::vector<ClusterEntry>& entries) {
  const auto is_open = [](const ClusterEntry& entry) {
    return entry.kind == ClusterEntry::Kind::kPlaced && !entry.place;
  };
  const auto placed = static_cast<std::size_t>(std::ranges::count_if(entries, is_open));
  while (std::ranges::any_of(entries, is_open)) {
    std::vector<ClusterEntry> rivals;
    std::ranges::copy_if(entries, std::back_inserter(rivals), is_open);
    const std::size_t place = placed - rivals.size() + 1;
    const auto takes_place = place == 1 ? leads : is_near_the_best;
    for (ClusterEntry& entry : entries) {
      if (is_open(entry) && takes_place(entry, rivals)) entry.place = place;
    }
  }
  std::ranges::stable_sort(entries, {}, [](const ClusterEntry& entry) {
    return std::tuple(entry.kind, entry.is_hook, entry.place, entry.score.with_slowdown);
  });
}

ClusterRanking::Outcome outcome_on_cluster(const std::vector<ClusterEntry>& entries) {
  using Outcome = ClusterRanking::Outcome;
  if (entries.size() < 2 || !entries[1].place) return Outcome::kUnranked;
  const bool gains = std::ranges::any_of(entries, [](const ClusterEntry& entry) {
    return entry.place &&
           std::min(entry.score.with_slowdown, entry.score.without_slowdown) <= -kNotableGain;
  });
  if (!gains) return Outcome::kHardlyMatters;
  return entries[1].place == 1U ? Outcome::kLeadingGroup : Outcome::kWinner;
}

ClusterRanking rank_cluster(std::span<const CaseRecord> cases, std::span<const CaseRow> rows,
                            const ClusterJobs& all) {
  ClusterRanking ranking{.first_case = all.front()->cases.front()};
  ClusterJobs scored;
  for (const JobRanking* job : all) {
    const std::size_t baseline = job->baseline.value_or(job->cases.front());
    if (job->baseline && has_both_steps(cases[baseline])) {
      scored.push_back(job);
      ranking.baselines.push_back(baseline);
    } else {
      ranking.left_out_jobs.push_back(baseline);
    }
  }
  if (scored.empty()) return ranking;
  for (std::size_t position = 0; position < scored.front()->cases.size(); ++position)
    add_strategy_entry(ranking, cases, rows, scored, position);
  add_hook_entry(ranking, cases);
  for (ClusterEntry& entry : ranking.entries)
    entry.bytes_per_parameter = bytes_per_parameter(entry, ranking, cases);
  give_places(ranking.entries);
  choose_settings(ranking, cases);
  ranking.outcome = outcome_on_cluster(ranking.entries);
  return ranking;
}

}  // namespace

std::vector<ClusterEntry> leading_group(const std::vector<ClusterEntry>& entries) {
  std::vector<ClusterEntry> group = entries;
  std::erase_if(group, [&](const ClusterEntry& entry) { return !leads(entry, entries); });
  return group;
}

std::vector<ClusterRanking> rank_clusters(std::span<const CaseRecord> cases,
                                          const StrategyVerdict& verdict) {
  std::vector<ClusterRanking> rankings;
  const auto has_second_step = [](const CaseRecord& record) {
    return record.predicted.without_slowdown_ns.has_value();
  };
  if (std::ranges::none_of(cases, has_second_step)) return rankings;
  for (const ClusterJobs& jobs : jobs_by_cluster(cases, verdict))
    rankings.push_back(rank_cluster(cases, verdict.rows, jobs));
  return rankings;
}

}  // namespace mergewise
