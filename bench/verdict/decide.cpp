// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/decide.hpp"

#include "bench/loaders/planning.hpp"
#include "bench/verdict/answer.hpp"
#include "bench/verdict/change_range.hpp"
#include "bench/verdict/cluster_rankings.hpp"
#include "bench/verdict/cluster_text.hpp"
#include "bench/verdict/extension_text.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/job_settings.hpp"
#include "bench/verdict/rows.hpp"
#include "bench/verdict/scores.hpp"
#include "bench/verdict/speed_text.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

namespace mergewise {
namespace {

bool is_gain(const RankedStrategy& row) {
  return row.change && row.change->ordering == Ordering::kFaster;
}

// Returns the row to name among some that tie. The advice follows the headline, and prefers the
// same names. Nobody should leave DDP's default for a gain that is not measurable. With too
// few samples, the headline says who has the lowest median, so only that counts.
const RankedCase& row_to_name(const StepEvidence& evidence, const JobRanking& ranking,
                              const std::vector<const RankedCase*>& tied) {
  if (ranking.standing >= Standing::kTooFewSamples)
    return *std::ranges::min(tied, {}, &RankedCase::step_ns);
  const auto interest = [&](const RankedCase* row) {
    CaseList twins = ranked_cases(ranking);
    std::erase_if(twins, [&](std::size_t i) { return !evidence.same_plan(i, row->index); });
    const bool named = evidence.named(twins) == row->index;
    return std::tuple(is_gain(*row), row->index == ranking.baseline, named,
                      evidence.cases()[row->index].choice.strategy == kRobustStrategy,
                      -row->step_ns);
  };
  return *std::ranges::max(tied, {}, interest);
}

// `fastest_of(accepts)` returns the fastest strategy that `accepts(row, one of its cases)` holds
// for, unless it holds for the first leader.
template <typename Fastest>
void add_runners_up(Headline& headline, const StrategyVerdict& verdict, const Fastest& fastest_of) {
  const auto needs_at_most = [](PlanNeeds most) {
    return [most](const RankedStrategy& row, std::size_t /*index*/) { return row.needs <= most; };
  };
  headline.for_clipping = fastest_of(needs_at_most(PlanNeeds::kOtherRuntime));
  headline.for_ddp = fastest_of(needs_at_most(PlanNeeds::kDdp));
  headline.for_fp32 = fastest_of([&](const RankedStrategy& /*row*/, std::size_t index) {
    return !verdict.rows[index].half_weights;
  });
}

Headline headline_of_job(const StepEvidence& evidence, const StrategyVerdict& verdict,
                         const JobRanking& ranking) {
  Headline headline{.compressor = ranking.compressor, .standing = ranking.standing};
  std::vector<const RankedCase*> leaders;
  for (const RankedCase& row : ranking.rows) {
    if (row.leads) leaders.push_back(&row);
  }
  const RankedCase& named = row_to_name(evidence, ranking, leaders);
  headline.leaders = {named.index};
  headline.change = verdict.shown_change(named);
  for (const RankedCase* row : leaders) {
    if (row != &named) headline.leaders.push_back(row->index);
  }
  const auto fastest_of = [&](const auto& accepts) -> std::optional<RunnerUp> {
    std::vector<const RankedCase*> tied;
    for (const RankedCase& row : ranking.rows) {
      const auto beats_it = [&](const RankedCase* other) {
        return row_ordering(evidence, ranking, row, *other) == Ordering::kSlower;
      };
      if (accepts(row, row.index) && std::ranges::none_of(tied, beats_it)) tied.push_back(&row);
    }
    if (accepts(named, named.index) || tied.empty()) return std::nullopt;
    const RankedCase& row = row_to_name(evidence, ranking, tied);
    return RunnerUp{row.index, verdict.shown_change(row)};
  };
  add_runners_up(headline, verdict, fastest_of);
  return headline;
}

// Returns the best row with a measurable gain among those that `eligible` accepts, or else the
// baseline, or else the best of them. The baseline is the row without a change. With too few
// samples, it is the best of them.
template <typename Predicate>
const ScoredStrategy* score_to_name(const Scores& scores, const Predicate& eligible) {
  const auto best = std::ranges::find_if(scores.rows, eligible);
  if (best == scores.rows.end()) return nullptr;
  if (scores.standing >= Standing::kTooFewSamples) return &*best;
  const auto gains = std::ranges::find_if(
      scores.rows, [&](const ScoredStrategy& row) { return eligible(row) && is_gain(row); });
  if (gains != scores.rows.end()) return &*gains;
  const auto baseline =
      std::ranges::find_if(scores.rows, [](const ScoredStrategy& row) { return !row.change; });
  const bool keeps_baseline = baseline != scores.rows.end() && eligible(*baseline);
  return keeps_baseline ? &*baseline : &*best;
}

Headline headline_of_scores(const StrategyVerdict& verdict, const Scores& scores) {
  const ScoredStrategy& named =
      *score_to_name(scores, [](const ScoredStrategy& row) { return row.leads; });
  Headline headline{.compressor = scores.compressor,
                    .standing = scores.standing,
                    .rule = Headline::Rule::kScore,
                    .jobs = scores.rankings.size(),
                    .leaders = {named.cases.front()},
                    .change = named.change};
  for (const ScoredStrategy& row : scores.rows) {
    if (row.leads && &row != &named) headline.leaders.push_back(row.cases.front());
  }
  const auto fastest_of = [&](const auto& accepts) -> std::optional<RunnerUp> {
    const ScoredStrategy* const found = score_to_name(
        scores, [&](const ScoredStrategy& row) { return accepts(row, row.cases.front()); });
    if (accepts(named, named.cases.front()) || found == nullptr) return std::nullopt;
    return RunnerUp{found->cases.front(), found->change};
  };
  add_runners_up(headline, verdict, fastest_of);
  return headline;
}

// A job that a machine-bound case leaves open counts for nobody.
Headline headline_of_jobs_led(const StepEvidence& evidence,
                              const std::vector<const JobRanking*>& rankings) {
  Headline headline{.compressor = rankings[0]->compressor,
                    .rule = Headline::Rule::kJobsLed,
                    .jobs = rankings.size()};
  std::vector<const RankedCase*> leaders;
  std::map<std::string, std::size_t> led;
  bool noisy = false;
  for (const JobRanking* ranking : rankings) {
    headline.standing = std::min(headline.standing, ranking->standing);
    if (ranking->standing >= Standing::kTooFewSamples || !open_bounds(evidence, *ranking).empty())
      continue;
    noisy = noisy || ranking->standing == Standing::kNoisy;
    for (const RankedCase& row : ranking->rows) {
      if (!row.leads) continue;
      if (led[row.label]++ == 0) leaders.push_back(&row);
      headline.jobs_led = std::max(headline.jobs_led, led[row.label]);
    }
  }
  if (leaders.empty()) {
    headline.leaders = {std::ranges::min(rankings[0]->rows, {}, &RankedCase::step_ns).index};
    return headline;
  }
  for (const RankedCase* row : leaders) {
    if (led[row->label] == headline.jobs_led) headline.leaders.push_back(row->index);
  }
  headline.standing = noisy ? Standing::kNoisy : Standing::kTie;
  if (headline.leaders.size() == 1) headline.standing = Standing::kWinner;
  const auto first = std::ranges::find(leaders, headline.leaders.front(), &RankedCase::index);
  headline.jobs_won =
      static_cast<std::size_t>(std::ranges::count_if(rankings, [&](const JobRanking* job) {
        return job->standing == Standing::kWinner && job->rows.front().label == (*first)->label;
      }));
  return headline;
}

void add_reservations(Headline& headline, const StepEvidence& evidence,
                      const StrategyVerdict& verdict) {
  headline.range = change_range(evidence.cases(), verdict, headline.leaders.front());
  for (const JobRanking& ranking : verdict.rankings) {
    if (ranking.compressor != headline.compressor) continue;
    const CaseList open = open_bounds(evidence, ranking);
    headline.machine_bound.append_range(open);
    const bool is_uncounted = ranking.rows.empty() && !open.empty();
    if (is_uncounted && headline.rule == Headline::Rule::kJobsLed) ++headline.jobs;
  }
}

// A headline must not name a sole winner that the ranking of a cluster does not.
void add_leading_groups(Headline& headline, const StepEvidence& evidence,
                        const StrategyVerdict& verdict) {
  const auto label_of_case = [&](std::size_t index) { return verdict.rows[index].label; };
  for (const ClusterRanking& ranking : verdict.clusters) {
    if (evidence.cases()[ranking.first_case].set.compressor != headline.compressor) continue;
    for (const ClusterEntry& entry : ranking.entries) {
      if (entry.place != 1U || std::ranges::contains(headline.leaders, entry.label, label_of_case))
        continue;
      headline.leaders.push_back(entry.cases.front());
      headline.standing = Standing::kTie;
    }
  }
}

std::vector<std::string> ranked_compressors(const std::vector<JobRanking>& rankings) {
  std::vector<std::string> compressors;
  for (const JobRanking& ranking : rankings) {
    if (!ranking.rows.empty() && !std::ranges::contains(compressors, ranking.compressor))
      compressors.push_back(ranking.compressor);
  }
  std::ranges::stable_partition(compressors, [](const std::string& id) { return id == "none"; });
  return compressors;
}

}  // namespace

StrategyVerdict decide_verdict(const StepEvidence& evidence) {
  StrategyVerdict verdict{
      .basis = evidence.basis(), .launches = evidence.launches(), .rows = rows_of(evidence)};
  verdict.conditions = noisy_network_sentences(evidence.cases());
  verdict.conditions.append_range(extension_sentences(evidence.cases()));
  if (std::string speed = correction_text(evidence); !speed.empty())
    verdict.conditions.push_back(std::move(speed));
  verdict.rankings = rank_jobs(evidence, verdict.rows);
  std::set<std::size_t> skipped;
  for (const JobRanking& ranking : verdict.rankings) {
    verdict.jobs = std::max(verdict.jobs, ranking.job + 1);
    if (is_of_skipped_job(evidence, ranking)) skipped.insert(ranking.job);
  }
  verdict.skipped_jobs = skipped.size();
  for (const std::string& compressor : ranked_compressors(verdict.rankings)) {
    const auto own = compared_jobs(evidence.cases(), verdict, compressor);
    std::vector<Scores> scores = score_strategies(evidence, verdict, compressor);
    if (!scores.empty() && !scores[0].comm_ratio) {
      verdict.headlines.push_back(headline_of_scores(verdict, scores[0]));
    } else if (own.size() == 1) {
      verdict.headlines.push_back(headline_of_job(evidence, verdict, *own[0]));
    } else {
      verdict.headlines.push_back(headline_of_jobs_led(evidence, own));
    }
    std::ranges::move(scores, std::back_inserter(verdict.scores));
    add_reservations(verdict.headlines.back(), evidence, verdict);
  }
  verdict.clusters = rank_clusters(evidence.cases(), verdict);
  for (ClusterRanking& ranking : verdict.clusters)
    add_sentences(ranking, evidence.cases(), verdict);
  for (Headline& headline : verdict.headlines) add_leading_groups(headline, evidence, verdict);
  if (verdict.has_several_jobs() && verdict.clusters.empty()) {
    verdict.answer = {.sentences = answer_sentences(evidence, verdict),
                      .settings = job_settings(evidence.cases(), verdict)};
  }
  return verdict;
}

StrategyVerdict decide_verdict(std::span<const CaseRecord> cases) {
  return decide_verdict(StepEvidence(cases, false));
}

Result read_with_verdict(const std::filesystem::path& file) {
  Result result = read_result(file);
  if (result.cases.empty()) throw DamagedResult(file, InputError("it has no case"));
  result.verdict = decide_verdict(StepEvidence(result.cases, result.simulated));
  return result;
}

}  // namespace mergewise
