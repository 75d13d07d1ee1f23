// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/search_evaluator.hpp"

#include "bench/core/median.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

namespace mergewise {
namespace {

constexpr Nanoseconds kUnknown = std::numeric_limits<double>::infinity();
// The rounds that compare the reference with itself. Estimating a spread needs more rounds than a
// median does. They use at most half of the budget.
constexpr int kNoiseRounds = 8;
constexpr int kMinNoiseRounds = 3;
// The budget is divided by this, because a search tries about this many plans.
constexpr double kProbes = 20;
constexpr int kWarmup = 2;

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
                        int block) {
  const int steps = EvaluatorSettings().rounds * block;
  Nanoseconds total = reference_ns * (1 + 2 * kNoiseRounds * block);
  Nanoseconds incumbent = reference_ns;
  for (const Nanoseconds candidate : candidates_ns) {
    total += (1 + kWarmup + steps) * candidate + steps * incumbent;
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
  const double affordable = remaining / 2 / (2.0 * block_ * incumbent_.time_ns);
  const int rounds = static_cast<int>(std::min<double>(affordable, kNoiseRounds));
  if (rounds < kMinNoiseRounds) {
    out_of_budget_ = true;
    incumbent_.time_ns = kUnknown;
    return;
  }
  const std::vector<double> spread = ratios(incumbent_, rounds);
  if (spread.empty()) {
    incumbent_.time_ns = kUnknown;
    return;
  }
  noise_ = 2 * standard_error(spread, settings_.rounds);
  incumbent_.time_ns = median(incumbent_blocks_);
}

double PairedEvaluator::noise() {
  start();
  return noise_;
}

bool PairedEvaluator::can_continue() {
  if (ranks_.remaining() <= 0) out_of_budget_ = true;
  return !ranks_.interrupted() && ranks_.remaining() > 0;
}

// Returns the entry's time divided by the incumbent's for each round. The order alternates between
// rounds. The result is empty if the rounds were cut short.
std::vector<double> PairedEvaluator::ratios(Entry& entry, int rounds) {
  std::vector<double> ratios;
  incumbent_blocks_.clear();
  for (int round = 0; round < rounds; ++round) {
    double times[2] = {};
    for (const int turn : {0, 1}) {
      if (!can_continue()) return {};
      const bool own = (turn + round) % 2 == 1;
      PreparedPlan& plan = own ? entry.prepared : incumbent_.prepared;
      times[own ? 1 : 0] = median(ranks_.run_block(plan, block_));
    }
    incumbent_blocks_.push_back(times[0]);
    ratios.push_back(times[1] / times[0]);
  }
  return ratios;
}

Nanoseconds PairedEvaluator::measure(Entry entry) {
  if (!failure_.empty() || !std::isfinite(incumbent_.time_ns) || ranks_.interrupted()) {
    return kUnknown;
  }
  const double iterations = 1.0 + kWarmup + 2.0 * settings_.rounds * block_;
  if (ranks_.remaining() < iterations * incumbent_.time_ns) {
    out_of_budget_ = true;
    return kUnknown;
  }
  if (!verify(entry)) return kUnknown;
  if (!can_continue()) return kUnknown;
  (void)ranks_.run_block(entry.prepared, kWarmup);
  const std::vector<double> relative = ratios(entry, settings_.rounds);
  if (relative.empty()) return kUnknown;
  entry.time_ns = median(relative) * incumbent_.time_ns;
  const Nanoseconds time = entry.time_ns;
  if (time < incumbent_.time_ns * (1 - noise_)) incumbent_ = std::move(entry);
  return time;
}

Nanoseconds PairedEvaluator::time(const MergePlan& plan) {
  start();
  const Nanoseconds time =
      plan.groups == incumbent_.plan.groups ? incumbent_.time_ns : measure(make_entry(plan));
  if (std::isfinite(time)) {
    probes_.push_back({plan.ends(), time});
    if (settings_.observe) settings_.observe(probes_.back());
  }
  return time;
}

}  // namespace mergewise
