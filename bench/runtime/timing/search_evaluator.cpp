// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/search_evaluator.hpp"

#include "bench/core/median.hpp"
#include "bench/runtime/timing/timed_case.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

namespace mergewise {
namespace {

constexpr Nanoseconds kUnknown = std::numeric_limits<double>::infinity();
// The successive blocks of the reference whose ratios give the noise. Estimating a spread needs
// more of them than a median does. They use at most half of the budget.
constexpr int kNoiseBlocks = 9;
constexpr int kMinNoiseBlocks = 4;
// Timers and virtual clocks have less noise, but such a difference between two plans is of no use.
constexpr double kMinNoise = 0.0005;
// A single round can be spoiled by a pause.
constexpr int kMinRounds = 2;
// The budget is divided by this, because a search tries about this many plans.
constexpr double kProbes = 20;

// The verified step has warmed up a long plan.
int warmup_steps(Nanoseconds step) { return step >= kLongStep ? 0 : 2; }

bool is_decided(const std::vector<double>& ratios, double noise) {
  if (std::ssize(ratios) < kMinRounds) return false;
  const auto [lowest, highest] = std::ranges::minmax(ratios);
  return lowest > 1 + noise || highest < 1 - noise;
}

/// Returns the standard error of a median of `count` values. It assumes a normal distribution,
/// whose spread it estimates from the median absolute deviation of `values`.
double standard_error(std::vector<double> values, int count) {
  const double middle = median(values);
  for (double& value : values) value = std::abs(value - middle);
  constexpr double kSigmaPerDeviation = 1.4826;
  constexpr double kMedianPerMean = 1.2533;
  return kMedianPerMean * kSigmaPerDeviation * median(values) / std::sqrt(count);
}

}  // namespace

Nanoseconds search_time(Nanoseconds reference_ns, std::span<const Nanoseconds> candidates_ns,
                        int block, double noise) {
  const EvaluatorSettings settings;
  Nanoseconds total = reference_ns * (1 + kNoiseBlocks * block);
  Nanoseconds incumbent = reference_ns;
  std::size_t timed = 0;
  for (const Nanoseconds candidate : candidates_ns) {
    if (timed++ >= settings.sure_candidates && total > settings.limit_ns) break;
    const bool is_close = std::abs(candidate / incumbent - 1) < 2 * noise;
    const int steps = (is_close ? settings.rounds : kMinRounds) * block;
    total += (1 + warmup_steps(candidate) + steps) * candidate + steps * incumbent;
    incumbent = std::min(incumbent, candidate);
  }
  return total;
}

PairedEvaluator::PairedEvaluator(ControlPlane& control, Replayer* replayer, MergePlan reference,
                                 std::function<std::uint64_t(const MergePlan&)> hash_of,
                                 EvaluatorSettings settings)
    : ranks_(control, replayer, settings.schedule, settings.stop_requested),
      hash_of_(std::move(hash_of)),
      settings_(std::move(settings)),
      incumbent_(make_entry(std::move(reference))) {}

PairedEvaluator::Entry PairedEvaluator::make_entry(MergePlan plan) const {
  Entry entry{std::move(plan), {}, 0};
  if (ranks_.replayer() != nullptr) entry.prepared = ranks_.replayer()->prepare(entry.plan);
  return entry;
}

bool PairedEvaluator::verify(Entry& entry) {
  ranks_.compare_hashes({hash_of_(entry.plan)}, {settings_.label});
  const Lockstep::Verified verified = ranks_.verify(entry.prepared);
  if (verified.failure.empty()) {
    entry.time_ns = ranks_.step_time(entry.prepared, verified);
    return true;
  }
  const std::size_t buckets = entry.plan.groups.size();
  failure_ = fmt::format("a plan that the search tried, with {} bucket{}, gives wrong sums: {}",
                         buckets, buckets == 1 ? "" : "s", verified.failure);
  return false;
}

// Compares the reference with itself, to find the block length, the noise and the reference's time.
void PairedEvaluator::start() {
  if (block_ > 0) return;
  block_ = ranks_.block();
  ranks_.control().set_phase(settings_.label + ", searching");
  if (!can_continue() || !verify(incumbent_)) {
    incumbent_.time_ns = kUnknown;
    return;
  }
  const Nanoseconds remaining = std::max(ranks_.remaining(), 0.0);
  block_ = ranks_.block_of(incumbent_.time_ns, remaining / (kProbes * 2 * settings_.rounds));
  const double affordable = remaining / 2 / (block_ * incumbent_.time_ns);
  const auto count = static_cast<int>(std::min<double>(affordable, kNoiseBlocks));
  incumbent_.time_ns = kUnknown;
  if (count < kMinNoiseBlocks) {
    out_of_budget_ = true;
    return;
  }
  std::vector<Nanoseconds> blocks;
  std::vector<double> spread;
  for (int i = 0; i < count; ++i) {
    if (!can_continue()) return;
    const Nanoseconds time = median(ranks_.run_block(incumbent_.prepared, block_));
    if (!blocks.empty()) spread.push_back(time / blocks.back());
    blocks.push_back(time);
  }
  noise_ = std::max(2 * standard_error(spread, settings_.rounds), kMinNoise);
  incumbent_.time_ns = reference_ns_ = median(blocks);
}

double PairedEvaluator::noise() {
  start();
  return noise_;
}

bool PairedEvaluator::can_continue() {
  if (ranks_.remaining() <= 0) out_of_budget_ = true;
  return !ranks_.interrupted() && ranks_.remaining() > 0;
}

bool PairedEvaluator::is_at_limit() {
  // The first probe is the reference.
  const bool may_end =
      settings_.schedule.finish_by == 0 && probes_.size() > settings_.sure_candidates;
  const bool is_late = may_end && static_cast<double>(now() - began_) > settings_.limit_ns;
  return from_rank0(ranks_.control(), int{is_late}) != 0;
}

// Returns the entry's time divided by the incumbent's for each round. The order alternates between
// rounds. The result is empty if the rounds were cut short.
std::vector<double> PairedEvaluator::ratios(Entry& entry) {
  std::vector<double> ratios;
  for (int round = 0; round < settings_.rounds && !is_decided(ratios, noise_); ++round) {
    double times[2] = {};
    for (const int turn : {0, 1}) {
      if (!can_continue()) return {};
      const bool own = (turn + round) % 2 == 1;
      PreparedPlan& plan = own ? entry.prepared : incumbent_.prepared;
      times[own ? 1 : 0] = median(ranks_.run_block(plan, block_));
    }
    ratios.push_back(times[1] / times[0]);
  }
  return ratios;
}

Nanoseconds PairedEvaluator::measure(Entry entry) {
  if (!failure_.empty() || !std::isfinite(incumbent_.time_ns) || ranks_.interrupted()) {
    return kUnknown;
  }
  const int warmup = warmup_steps(incumbent_.time_ns);
  const double iterations = 1.0 + warmup + 2.0 * settings_.rounds * block_;
  if (ranks_.remaining() < iterations * incumbent_.time_ns || is_at_limit()) {
    out_of_budget_ = true;
    return kUnknown;
  }
  if (!verify(entry)) return kUnknown;
  if (!can_continue()) return kUnknown;
  if (warmup > 0) (void)ranks_.run_block(entry.prepared, warmup);
  const std::vector<double> relative = ratios(entry);
  if (relative.empty()) return kUnknown;
  entry.time_ns = median(relative) * incumbent_.time_ns;
  const Nanoseconds time = entry.time_ns;
  if (time < incumbent_.time_ns * (1 - noise_)) incumbent_ = std::move(entry);
  return time;
}

Nanoseconds PairedEvaluator::time(const MergePlan& plan) {
  start();
  const bool is_known = plan.groups == incumbent_.plan.groups;
  const Nanoseconds time = is_known ? incumbent_.time_ns : measure(make_entry(plan));
  if (!std::isfinite(time)) return time;
  probes_.push_back({plan.ends(), time});
  if (settings_.observe && !is_known) settings_.observe(time / reference_ns_);
  return time;
}

}  // namespace mergewise
