// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/budget.hpp"

#include "bench/loaders/workload_profile.hpp"
#include "bench/runtime/timing/timed_case.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

namespace mergewise {
namespace {

// Uses the measured times, or the predictions if no plan has run.
Nanoseconds measured_need(const RunConfig& config, const PlannedSet& set,
                          const BenchmarkResult& benchmark) {
  Nanoseconds measured = 0;
  Nanoseconds predicted = 0;
  double count = 0;
  for (std::size_t i = 0; i < benchmark.cases.size(); ++i) {
    predicted += case_need(config, set.strategies[i].planned.timeline.iteration_ns);
    const BenchmarkCaseResult& outcome = benchmark.cases[i];
    if (outcome.estimate_ns <= 0) continue;
    measured += outcome.verification_ns + case_need(config, outcome.estimate_ns);
    ++count;
  }
  return count > 0 ? measured / count * static_cast<double>(benchmark.cases.size()) : predicted;
}

}  // namespace

Nanoseconds case_need(const RunConfig& config, Nanoseconds step_ns) {
  constexpr int kWarmupSteps = 5;
  const int samples = std::min(StoppingRule().min_iterations, config.iterations.max);
  const bool is_long = step_ns >= kLongStep;
  // A GPU's events are too costly for the timed steps of all but the plans with few buckets.
  const bool records_apart = is_gpu(config.device) || !is_long;
  const int warmup = is_long ? 0 : kWarmupSteps;
  const int timeline = records_apart ? kTimelineSteps : std::max(kTimelineSteps - samples, 0);
  return step_ns * (1 + warmup + samples + timeline);
}

OverlapRounds overlap_rounds(const RunConfig& config) {
  return {.of_short_steps = std::clamp(config.iterations.max / 2, 3, 10), .of_long_steps = 3};
}

Nanoseconds guess_step(const RunConfig& config, const CaseSet& set, Nanoseconds passes_ns) {
  const Workload& workload = set.job->workload;
  const Nanoseconds modeled_ns = workload.forward_ns + workload.backward_ns();
  const Nanoseconds backward =
      modeled_ns > 0 ? workload.backward_ns() * (passes_ns / modeled_ns) : 0;
  const Nanoseconds step = config.accumulation * passes_ns;
  if (set.waits()) return step + set.job->ratio.value().requested * backward / 2;
  if (set.ranks() == 1 || !set.shape.held || set.compressor.id != "none") return step;
  const CollectiveCosts& costs = set.shape.held->costs;
  if (!costs.all_reduce) return step;
  const Nanoseconds transfer = costs.all_reduce->planning()(set.job->total_bytes());
  return step + std::max(transfer / 2, transfer - backward);
}

std::vector<Nanoseconds> guess_needs(const RunConfig& config, const std::vector<CaseSet>& sets) {
  std::vector<Nanoseconds> guesses;
  for (const CaseSet& set : sets) {
    const Workload& workload = set.job->workload;
    const Nanoseconds step = guess_step(config, set, workload.forward_ns + workload.backward_ns());
    const std::size_t plans = is_skipped(set.job->ratio) ? 0 : set.plan_count();
    guesses.push_back(std::max(case_need(config, step) * static_cast<double>(plans), 1.0));
  }
  return guesses;
}

Budget::Budget(const RunConfig& config, std::vector<Nanoseconds> guesses,
               std::function<Stamp()> clock)
    : config_(config), guesses_(std::move(guesses)), clock_(std::move(clock)) {}

// The last set starts even if it gets fewer samples, because resuming it would need another job in
// the cluster's queue.
bool Budget::start_set(bool new_ranks) {
  began_ = clock_();
  preparation_ns_ = 0;
  const bool costs_nothing = !new_ranks && guesses_.at(next_) <= 1;
  if (!limited() || costs_nothing) return true;
  const Nanoseconds search = new_ranks ? search_ns_ : next_search();
  const Nanoseconds need = search + next_need() * (next_ + 1 == guesses_.size() ? 0.7 : 1);
  if (needed_ > 0 && left() - (new_ranks ? calibration_ns_ : 0) < need)
    fall_short(search + next_need(), remaining_need());
  return shortfall_.next_ns == 0;
}

void Budget::calibrated(const std::vector<Nanoseconds>& guesses, std::set<std::size_t> searches) {
  guesses_ = guesses;
  searches_ = std::move(searches);
  calibration_ns_ = since(began_);
  began_ = clock_();
  ++calibrations_;
}

void Budget::searched(const std::vector<Nanoseconds>& guesses) {
  guesses_ = guesses;
  searches_.erase(next_);
  search_ns_ = since(began_);
}

void Budget::finish_set(const PlannedSet& set, const BenchmarkResult& benchmark) {
  const Nanoseconds need = preparation_ns_ + measured_need(config_, set, benchmark);
  guessed_ += guesses_.at(next_++);
  needed_ += need;
  const auto starved = [](const BenchmarkCaseResult& outcome) {
    return outcome.samples_ns.empty() && outcome.failure.empty();
  };
  if (std::ranges::any_of(benchmark.cases, starved)) fall_short(need, need + remaining_need());
}

Nanoseconds Budget::share() const {
  const Nanoseconds time = left();
  return std::min(time, next_need() * std::max(1.0, time / std::max(remaining_need(), 1.0)));
}

Nanoseconds Budget::calibration_share(std::size_t parts) const {
  return config_.budget_ns / static_cast<double>(parts * config_.ranks.size());
}

// A tiny set's time is mostly overhead, so it corrects the estimate for a much larger set only in
// part.
Nanoseconds Budget::next_need() const {
  constexpr double kMaxExtrapolation = 10;
  const Nanoseconds guess = guesses_.at(next_);
  if (next_ == 0) return guess;
  return guess + (needed_ - guessed_) * std::min(guess / guessed_, kMaxExtrapolation);
}

Nanoseconds Budget::remaining_need() const {
  if (next_ == guesses_.size()) return 0;
  return search_ns_ * static_cast<double>(searches_.size()) +
         next_need() / guesses_[next_] *
             std::accumulate(guesses_.begin() + static_cast<std::ptrdiff_t>(next_), guesses_.end(),
                             0.0);
}

// A resumed run calibrates again, for longer if it has more time, and it may search for plans.
void Budget::fall_short(Nanoseconds next_ns, Nanoseconds all_ns) {
  constexpr double kMargin = 1.5;
  if (shortfall_.next_ns > 0) return;
  const auto calibrations_left = static_cast<double>(config_.ranks.size() - calibrations_ + 1);
  shortfall_.next_ns = kMargin * (calibration_ns_ + next_ns);
  shortfall_.all_ns = kMargin * (calibration_ns_ * calibrations_left + all_ns);
}

}  // namespace mergewise
