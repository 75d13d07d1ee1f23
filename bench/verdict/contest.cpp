// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/contest.hpp"

#include "bench/stats/student.hpp"
#include "bench/verdict/rivals.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

using Kind = MatchOutcome::Kind;

// This is Bonferroni's correction, for a false gain in 5 % of the results. An interval does not
// tell its degrees of freedom, so those of ten samples stand for them.
double widening_for(std::size_t comparisons) {
  constexpr std::size_t kDegrees = 9;
  if (comparisons <= 2) return 1;
  return student_bound(0.1 / static_cast<double>(comparisons), kDegrees) /
         student_bound(0.05, kDegrees);
}

bool is_proven(const StepChange& change, Ordering ordering, double widening) {
  if (change.ordering != ordering || !change.interval) return change.ordering == ordering;
  const double nearer_end = change.value < 0 ? change.interval->high : change.interval->low;
  const double size = std::abs(std::log1p(change.value));
  return size >= widening * (size - std::abs(std::log1p(nearer_end)));
}

MatchOutcome outcome_of(const StepEvidence& evidence, const StrategyVerdict& verdict,
                        const Match& match, double widening) {
  std::vector<std::pair<double, std::size_t>> gains;
  std::vector<double> losses;
  MatchOutcome outcome{.rival = match.rival};
  for (const std::size_t index : match.contenders) {
    if (evidence.same_plan(index, match.rival)) continue;
    const StepChange change = change_in_job(evidence, verdict, index, match.rival);
    if (is_proven(change, Ordering::kFaster, widening)) {
      gains.emplace_back(-change.value, index);
    } else if (is_proven(change, Ordering::kSlower, widening)) {
      losses.push_back(change.value);
    } else if (change.ordering == Ordering::kTooFewSamples) {
      outcome.kind = Kind::kTooFewSamples;
    } else if (evidence.is_machine_bound(index) || evidence.is_machine_bound(match.rival)) {
      outcome.kind = Kind::kMachineBound;
    } else {
      outcome.most = std::max(outcome.most, change.interval ? -change.interval->low : 0);
    }
  }
  if (losses.size() == match.contenders.size())
    return {.rival = match.rival, .kind = Kind::kLoss, .most = std::ranges::min(losses)};
  if (gains.empty()) return outcome;
  const auto [most, best] = std::ranges::max(gains);
  std::erase_if(gains, [&, &fastest = best](const auto& gain) {
    return gain.second != fastest &&
           change_in_job(evidence, verdict, gain.second, fastest).ordering == Ordering::kSlower;
  });
  return {.rival = match.rival,
          .kind = Kind::kGain,
          .least = std::ranges::min(gains).first,
          .most = most};
}

}  // namespace

std::size_t count_comparisons(const StepEvidence& evidence, std::span<const Match> matches) {
  std::size_t count = 0;
  for (const Match& match : matches) {
    for (const std::size_t index : match.contenders)
      count += evidence.same_plan(index, match.rival) ? 0 : 1;
  }
  return count;
}

std::vector<MatchOutcome> outcomes_of(const StepEvidence& evidence, const StrategyVerdict& verdict,
                                      std::span<const Match> matches, std::size_t comparisons) {
  const double widening = widening_for(comparisons);
  std::vector<MatchOutcome> outcomes;
  for (const Match& match : matches)
    outcomes.push_back(outcome_of(evidence, verdict, match, widening));
  return outcomes;
}

}  // namespace mergewise
