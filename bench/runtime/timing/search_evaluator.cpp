// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/search_evaluator.hpp"

#include "bench/core/median.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/runtime/timing/timed_case.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace mergewise {
namespace {

constexpr Nanoseconds kUnknown = std::numeric_limits<double>::infinity();
// Timers and virtual clocks have less noise, but such a difference between two plans is of no use.
constexpr double kMinNoise = 0.0005;
// Two times estimate the noise poorly, and too much of it would end a search early.
constexpr double kMaxNoise = 0.01;
// The budget is divided by this, because a search tries about this many plans.
constexpr double kProbes = 20;
// Steps of this length together average out short disturbances.
constexpr Nanoseconds kLongBlock = 5 * kLongStep;
// Noise and the error of the prediction seldom reach this factor between two plans of a search.
constexpr double kImplausible = 1.05;
constexpr int kAttempts = 4;
// A plan is compared with so many before it. More would not follow a drifting machine.
constexpr std::size_t kRecentPlans = 3;

int blocks_for(Nanoseconds step_ns) { return step_ns >= kLongStep ? 1 : 5; }

}  // namespace

Nanoseconds search_time(Nanoseconds reference_ns, std::span<const Nanoseconds> candidates_ns,
                        int block) {
  const EvaluatorSettings settings;
  const double steps = blocks_for(reference_ns) *
                       std::clamp<double>(std::floor(kLongBlock / std::max(reference_ns, 1.0)),
                                          std::min(2, block), block);
  Nanoseconds total = (steps > 1 ? 1 + 2 * steps : 2) * reference_ns;
  std::size_t timed = 0;
  for (const Nanoseconds candidate : candidates_ns) {
    if (timed++ >= settings.sure_candidates && total > settings.limit_ns) break;
    total += steps * candidate;
  }
  return total;
}

SearchEvaluator::SearchEvaluator(ControlPlane& control, Replayer* replayer, MergePlan reference,
                                 EvaluatorSettings settings)
    : ranks_(control, replayer, settings.schedule, settings.stop_requested),
      settings_(std::move(settings)),
      reference_(std::move(reference)) {
  settings_.earlier_passes_ns = from_rank0(control, settings_.earlier_passes_ns);
}

PreparedPlan SearchEvaluator::prepare(const MergePlan& plan) {
  ranks_.compare_hashes({settings_.hash_of(plan)}, {settings_.label});
  PreparedPlan prepared;
  if (ranks_.replayer() != nullptr) prepared = ranks_.replayer()->prepare(plan);
  prepared.passes = ReplayedPasses::kLastBackward;
  return prepared;
}

Nanoseconds SearchEvaluator::predict(const MergePlan& plan) {
  return from_rank0(ranks_.control(), std::max(settings_.predict(plan), 1.0));
}

Nanoseconds SearchEvaluator::run(PreparedPlan& plan) {
  std::vector<Nanoseconds> times;
  for (int i = 0; i < blocks_; ++i) {
    if (!can_continue()) return kUnknown;
    times.push_back(median(ranks_.run_block(plan, block_)));
  }
  return settings_.earlier_passes_ns + median(times);
}

// Finds the length of a block, the noise and the reference's time.
void SearchEvaluator::start() {
  if (block_ > 0) return;
  block_ = ranks_.block();
  ranks_.control().set_phase(settings_.label + ", searching");
  if (!can_continue()) return;
  PreparedPlan plan = prepare(reference_);
  const Nanoseconds first = ranks_.run_block(plan, 1).front();
  blocks_ = blocks_for(first);
  block_ =
      ranks_.block_of(first, std::clamp(ranks_.remaining() / (kProbes * blocks_), 0.0, kLongBlock));
  std::vector<Nanoseconds> times{blocks_ * block_ == 1 ? settings_.earlier_passes_ns + first
                                                       : run(plan)};
  do {
    times.push_back(run(plan));
    if (!std::isfinite(times.back())) return;
    std::ranges::sort(times);
  } while (times[1] > kImplausible * times[0] && std::ssize(times) < kAttempts);
  reference_ns_ = std::max(times[0], 1.0);
  noise_ = std::clamp(times[1] / reference_ns_ - 1, kMinNoise, kMaxNoise);
  over_prediction_.push_back(reference_ns_ / predict(reference_));
}

double SearchEvaluator::noise() {
  start();
  return noise_;
}

bool SearchEvaluator::can_continue() {
  if (ranks_.remaining() <= 0) out_of_budget_ = true;
  return !ranks_.interrupted() && ranks_.remaining() > 0;
}

bool SearchEvaluator::is_at_limit() {
  // The first probe is the reference.
  const bool may_end =
      settings_.schedule.finish_by == 0 && probes_.size() > settings_.sure_candidates;
  const bool is_late = may_end && static_cast<double>(now() - began_) > settings_.limit_ns;
  return from_rank0(ranks_.control(), int{is_late}) != 0;
}

Nanoseconds SearchEvaluator::measure(const MergePlan& plan) {
  if (!std::isfinite(reference_ns_) || ranks_.interrupted()) return kUnknown;
  const Nanoseconds attempt_ns = blocks_ * block_ * (reference_ns_ - settings_.earlier_passes_ns);
  if (ranks_.remaining() < attempt_ns || is_at_limit()) {
    out_of_budget_ = true;
    return kUnknown;
  }
  PreparedPlan prepared = prepare(plan);
  const Nanoseconds predicted = predict(plan);
  const auto recent =
      std::span(over_prediction_).last(std::min(kRecentPlans, over_prediction_.size()));
  const Nanoseconds plausible = kImplausible * std::ranges::min(recent) * predicted;
  Nanoseconds shortest = run(prepared);
  if (!std::isfinite(shortest)) return kUnknown;
  for (int attempt = 1; attempt < kAttempts && shortest > plausible; ++attempt)
    shortest = std::min(shortest, run(prepared));
  over_prediction_.push_back(shortest / predicted);
  return shortest;
}

Nanoseconds SearchEvaluator::time(const MergePlan& plan) {
  start();
  const bool is_known = plan.groups == reference_.groups;
  const Nanoseconds time = is_known ? reference_ns_ : measure(plan);
  if (!std::isfinite(time)) return time;
  probes_.push_back({plan.ends(), time});
  if (settings_.observe && !is_known) settings_.observe(time / reference_ns_);
  return time;
}

}  // namespace mergewise
