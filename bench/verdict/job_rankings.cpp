// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/job_rankings.hpp"

#include "bench/result/comparisons.hpp"
#include "bench/result/memory_flags.hpp"
#include "bench/verdict/baseline.hpp"
#include "bench/verdict/places.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

namespace mergewise {
namespace {

// A cause that explains less of a gain than this is not named.
constexpr double kLeastCauseShare = 0.1;

// A case with a step tells what its plan takes, also for a machine-bound case of that plan.
CaseList machine_bound_cases(const StepEvidence& evidence, const CaseList& cases,
                             const CaseList& timed) {
  CaseList bound = cases;
  std::erase_if(bound, [&](std::size_t i) {
    return !evidence.is_machine_bound(i) ||
           std::ranges::any_of(timed, [&](std::size_t j) { return evidence.same_plan(i, j); });
  });
  std::ranges::stable_sort(bound, {}, [&](std::size_t i) { return evidence.step(i); });
  return bound;
}

// Sets `machine_bound`, and returns the cases that get a row.
CaseList cases_to_rank(const StepEvidence& evidence, JobRanking& ranking) {
  CaseList timed = ranking.cases;
  std::erase_if(timed, [&](std::size_t i) { return !evidence.has_step(i); });
  ranking.machine_bound = machine_bound_cases(evidence, ranking.cases, timed);
  CaseList ranked = timed;
  for (const std::size_t i : ranking.machine_bound) {
    const auto is_beaten = [&](std::size_t other) {
      return evidence.change(i, other, timed).ordering == Ordering::kFaster;
    };
    if (!timed.empty() && std::ranges::all_of(timed, is_beaten)) ranked.push_back(i);
  }
  return ranked;
}

// Returns the cases grouped by their plans. The fastest plan comes first.
std::vector<CaseList> sorted_plans(const StepEvidence& evidence, const CaseList& cases) {
  std::vector<CaseList> plans;
  for (const std::size_t i : cases) {
    const auto same = std::ranges::find_if(
        plans, [&](const CaseList& plan) { return evidence.same_plan(plan.front(), i); });
    (same == plans.end() ? plans.emplace_back() : *same).push_back(i);
  }
  for (CaseList& plan : plans)
    std::ranges::stable_sort(plan, {}, [&](std::size_t i) { return evidence.step(i); });
  std::ranges::stable_sort(plans, {}, [&](const CaseList& plan) {
    return std::pair(exceeds_memory(evidence.cases()[plan.front()]),
                     evidence.step(evidence.typical(plan)));
  });
  return plans;
}

void add_rows(const StepEvidence& evidence, std::span<const CaseRow> rows, JobRanking& ranking) {
  for (const CaseList& plan : sorted_plans(evidence, cases_to_rank(evidence, ranking))) {
    for (const std::size_t i : plan) {
      RankedCase& row = ranking.rows.emplace_back();
      row.label = rows[i].label;
      row.needs = rows[i].needs.value_or(PlanNeeds::kDdp);
      row.index = i;
      if (i != plan.front()) row.same_plan_as = plan.front();
      row.step_ns = evidence.step(i);
      row.interval_ns = evidence.step_interval(i);
    }
  }
}

// `recommend` measures each plan once, and skips `ddp` if an earlier strategy made its plan.
std::optional<std::size_t> find_baseline(const StepEvidence& evidence, const JobRanking& ranking) {
  const auto cases = evidence.cases();
  CaseList defaults = ranking.cases;
  std::erase_if(defaults, [&](std::size_t i) { return !is_default_ddp(cases[i].choice); });
  std::ranges::stable_partition(
      defaults, [&](std::size_t i) { return !cases[i].choice.options.is_word("unit", "layer"); });
  for (const std::size_t i : defaults) {
    if (ranking.row_of(i) != nullptr) return i;
    if (cases[i].outcome.status != CaseStatus::kSkipped || cases[i].planned.plan.groups.empty())
      continue;
    for (const RankedCase& row : ranking.rows) {
      if (ran_same_plan(cases[i], cases[row.index])) return row.index;
    }
  }
  return std::nullopt;
}

std::vector<GainCause> causes_of(const StepEvidence& evidence, std::size_t of, std::size_t over,
                                 const StepChange& change) {
  const std::optional<GainParts> parts = evidence.gain_parts(of, over);
  if (change.ordering != Ordering::kFaster || !parts) return {};
  const Nanoseconds base = evidence.step(over);
  const double margin = change.interval ? (change.interval->high - change.interval->low) / 2 : 0;
  const Nanoseconds least =
      std::max({parts->uncertainty_ns, margin * base, kLeastCauseShare * -change.value * base});
  std::vector<GainCause> causes{{GainCause::Kind::kCommunication, parts->communication_ns},
                                {GainCause::Kind::kOverlap, parts->overlap_ns},
                                {GainCause::Kind::kCompute, parts->compute_ns}};
  std::erase_if(causes, [&](const GainCause& cause) { return std::abs(cause.saved_ns) <= least; });
  std::ranges::stable_sort(causes, std::greater<>(), &GainCause::saved_ns);
  return causes;
}

// The bound is a prediction. A run beats it if its real costs are below those of the profile.
void drop_beaten_bound(const StepEvidence& evidence, JobRanking& ranking) {
  const auto beats_bound = [&](const RankedCase& row) {
    const bool gains_more =
        row.change && ranking.bound_change && row.change->value < *ranking.bound_change;
    return is_bounded(evidence.cases()[row.index]) &&
           (row.step_ns < ranking.bound_ns || gains_more);
  };
  if (evidence.basis() == VerdictBasis::kPredicted ||
      std::ranges::none_of(ranking.rows, beats_bound))
    return;
  ranking.bound_ns.reset();
  ranking.bound_change.reset();
}

// Nobody should leave DDP's default for a tie. Under much noise even the slowest case leads.
std::optional<std::size_t> leader_of(const JobRanking& ranking) {
  if (ranking.rows.empty()) {
    if (ranking.machine_bound.empty()) return std::nullopt;
    return ranking.machine_bound.front();
  }
  const bool keeps_baseline = ranking.standing < Standing::kTooFewSamples && ranking.baseline &&
                              ranking.row_of(*ranking.baseline)->leads &&
                              !ranking.row_of(*ranking.baseline)->noisy;
  return keeps_baseline ? ranking.baseline : ranking.rows.front().index;
}

void rank_job(const StepEvidence& evidence, std::span<const CaseRow> rows, JobRanking& ranking) {
  add_rows(evidence, rows, ranking);
  if (ranking.rows.empty()) return;
  ranking.standing =
      assign_places(ranking.rows, [&](const RankedCase& later, const RankedCase& earlier) {
        return row_ordering(evidence, ranking, later, earlier);
      });
  if (!open_bounds(evidence, ranking).empty()) leave_open(ranking.rows, ranking.standing);
  // A case that the run did not reach may be the fastest.
  if (std::ranges::any_of(ranking.cases, [&](std::size_t i) {
        return evidence.cases()[i].outcome.status == CaseStatus::kPartial &&
               !evidence.cases()[i].timed.summary;
      }))
    ranking.standing = Standing::kTooFewSamples;
  const CaseList timed = ranked_cases(ranking);
  for (const std::size_t i : timed) {
    if (!ranking.bound_ns && is_bounded(evidence.cases()[i])) ranking.bound_ns = evidence.bound(i);
  }
  ranking.baseline = find_baseline(evidence, ranking);
  if (!ranking.baseline) return;
  const std::size_t baseline = *ranking.baseline;
  ranking.bound_change = evidence.bound_change(baseline);
  for (RankedCase& row : ranking.rows) {
    if (row.index == baseline) continue;
    const StepChange change = evidence.change(row.index, baseline, timed);
    row.change = change;
    row.causes = causes_of(evidence, row.index, baseline, change);
  }
}

void compare_across_compressors(const StepEvidence& evidence, std::vector<JobRanking>& rankings) {
  std::map<std::size_t, const JobRanking*> base_of_job;
  for (const JobRanking& ranking : rankings) {
    if (ranking.baseline && (ranking.compressor == "none" || !base_of_job.contains(ranking.job)))
      base_of_job[ranking.job] = &ranking;
  }
  for (JobRanking& ranking : rankings) {
    const auto base = base_of_job.find(ranking.job);
    if (base == base_of_job.end()) continue;
    const std::size_t baseline = base->second->baseline.value();
    ranking.job_baseline = baseline;
    if (base->second == &ranking) continue;
    CaseList both = ranked_cases(ranking);
    for (const RankedCase& row : base->second->rows) both.push_back(row.index);
    for (RankedCase& row : ranking.rows)
      row.job_change = evidence.change(row.index, baseline, both);
  }
}

}  // namespace

std::vector<JobRanking> empty_rankings(const StepEvidence& evidence) {
  std::vector<JobRanking> rankings;
  // Only a simulation can have two workloads with one name and batch. Their times tell them apart.
  const bool is_simulated = evidence.basis() == VerdictBasis::kPredicted;
  std::map<std::pair<JobKey, std::string>, std::size_t> jobs;
  for (std::size_t i = 0; i < evidence.cases().size(); ++i) {
    const CaseRecord& record = evidence.cases()[i];
    const std::pair key(key_of(record.job), is_simulated ? record.job.times_from : "");
    const std::size_t job = jobs.try_emplace(key, jobs.size()).first->second;
    if (rankings.empty() || rankings.back().job != job ||
        rankings.back().compressor != record.set.compressor)
      rankings.push_back({.job = job, .compressor = record.set.compressor});
    rankings.back().cases.push_back(i);
  }
  return rankings;
}

bool is_of_skipped_job(const StepEvidence& evidence, const JobRanking& ranking) {
  for (std::size_t launch = 0; launch < evidence.launches(); ++launch) {
    if (!is_skipped(evidence.cases(launch)[ranking.cases.front()].job.ratio_fit)) return false;
  }
  return true;
}

CaseList ranked_cases(const JobRanking& ranking) {
  CaseList cases;
  for (const RankedCase& row : ranking.rows) cases.push_back(row.index);
  return cases;
}

CaseList open_bounds(const StepEvidence& evidence, const JobRanking& ranking) {
  CaseList open = ranking.machine_bound;
  const auto has_first_plan = [&](std::size_t i) {
    return !ranking.rows.empty() && evidence.same_plan(i, ranking.rows.front().index);
  };
  // Among several bound plans, even the one with the shortest step is not known to be the fastest.
  if (std::ranges::all_of(open, has_first_plan)) return {};
  return open;
}

bool is_of_one_rank(const CaseRecord& record) {
  return record.job.ranks == 1 && !record.job.ratio_fit && !record.set.comm_ratio;
}

std::vector<const JobRanking*> compared_jobs(std::span<const CaseRecord> cases,
                                             const StrategyVerdict& verdict,
                                             const std::string& compressor) {
  std::vector<const JobRanking*> jobs;
  for (const JobRanking& ranking : verdict.rankings) {
    if (ranking.compressor == compressor && !ranking.rows.empty()) jobs.push_back(&ranking);
  }
  const auto is_alone = [&](const JobRanking* job) { return is_of_one_rank(cases[job->cases[0]]); };
  if (!std::ranges::all_of(jobs, is_alone)) std::erase_if(jobs, is_alone);
  return jobs;
}

CaseList cases_in_table_order(const JobRanking& ranking) {
  CaseList cases = ranked_cases(ranking);
  for (const std::size_t index : ranking.cases) {
    if (ranking.row_of(index) == nullptr) cases.push_back(index);
  }
  return cases;
}

Ordering row_ordering(const StepEvidence& evidence, const JobRanking& ranking,
                      const RankedCase& row, const RankedCase& other) {
  const bool too_large = exceeds_memory(evidence.cases()[row.index]);
  if (too_large != exceeds_memory(evidence.cases()[other.index]))
    return too_large ? Ordering::kSlower : Ordering::kFaster;
  if (evidence.basis() == VerdictBasis::kPredicted)
    return predicted_ordering(row.step_ns, other.step_ns);
  // The first case of a plan stands for it, so that all cases of one plan get one place.
  return evidence
      .change(row.same_plan_as.value_or(row.index), other.same_plan_as.value_or(other.index),
              ranked_cases(ranking))
      .ordering;
}

std::vector<JobRanking> rank_jobs(const StepEvidence& evidence, std::span<const CaseRow> rows) {
  std::vector<JobRanking> rankings = empty_rankings(evidence);
  for (JobRanking& ranking : rankings) {
    rank_job(evidence, rows, ranking);
    drop_beaten_bound(evidence, ranking);
    ranking.leader = leader_of(ranking);
  }
  compare_across_compressors(evidence, rankings);
  return rankings;
}

}  // namespace mergewise
