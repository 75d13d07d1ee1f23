// SPDX-License-Identifier: Apache-2.0
#include "bench/stats/comparison.hpp"

#include "bench/core/median.hpp"
#include "bench/stats/student.hpp"
#include "bench/stats/trimmed_mean.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

// The bootstrap of k blocks is too confident if k is small: at two blocks, it finds a difference
// between equal plans in a quarter of all runs. It is therefore widened by (k + 1) / (k - 1), and
// at most by 2.
double widening(const Summary& summary, std::size_t block) {
  const double blocks =
      std::max(3.0, static_cast<double>(summary.count) / static_cast<double>(block));
  return (blocks + 1) / (blocks - 1);
}

// A time of 0 counts as the clock's resolution, so that every ratio is finite.
double log_ratio(double over, double under) {
  return std::log(std::max(over, 1.0)) - std::log(std::max(under, 1.0));
}

// Returns how far the logarithm of over / under may lie above its measured value. The two errors
// are independent, so they add in quadrature (Zou and Donner's MOVER, 2008).
double margin_above(const Summary& over, const Summary& under, std::size_t block) {
  return std::hypot(widening(over, block) * log_ratio(over.interval.high, over.median),
                    widening(under, block) * log_ratio(under.median, under.interval.low));
}

// The middle of some values, and half the width of its 95 % interval.
struct Middle {
  double value;
  double margin;
};

// A fifth of the values at each end is trimmed, so that a disturbed round hides no difference.
// Fewer than 7 values have none to spare. That test errs in up to 6.5 % where it promises 5, and a
// run compares many pairs, so it is asked for 3.
Middle middle_of(const std::vector<double>& values) {
  const TrimmedMean trimmed = trimmed_mean(values, values.size() < 7 ? 0 : values.size() / 5);
  return {trimmed.value, student_bound(0.03, trimmed.degrees) * std::sqrt(trimmed.variance)};
}

// Returns the margin that the samples would have if all were independent.
double least_margin(const SampleRounds& rounds) {
  std::vector<double> logs;
  for (const auto round : rounds) {
    for (const double sample : round) logs.push_back(log_ratio(sample, 1));
  }
  return logs.size() < kMinSamplesForInterval ? 0 : middle_of(logs).margin;
}

}  // namespace

const char* name_of(Ordering ordering) {
  switch (ordering) {
    case Ordering::kFaster:
      return "faster";
    case Ordering::kSlower:
      return "slower";
    case Ordering::kNoDifference:
      return "no_difference";
    case Ordering::kInconclusive:
      return "inconclusive";
    case Ordering::kTooFewSamples:
      break;
  }
  return "too_few_samples";
}

Ratio with_margin(double value, double margin) {
  return {
      .value = value,
      .interval = {
          .low = value * std::exp(-margin), .high = value * std::exp(margin), .confidence = 0.95}};
}

Ratio median_ratio(const Summary& over, const Summary& under, std::size_t block) {
  const double middle = log_ratio(over.median, under.median);
  // NOLINTNEXTLINE(readability-suspicious-call-argument): the lower end is that of the reciprocal.
  const double margin_below = margin_above(under, over, block);
  return {std::exp(middle),
          {std::exp(middle - margin_below), std::exp(middle + margin_above(over, under, block)),
           over.interval.confidence}};
}

Ratio time_ratio(const MeasuredTimes& over, const MeasuredTimes& under, std::size_t block,
                 bool interleaved) {
  Ratio ratio = median_ratio(over.summary, under.summary, block);
  Interval& interval = ratio.interval;
  const std::size_t shared = interleaved ? std::min(over.rounds.size(), under.rounds.size()) : 0;
  if (shared < kMinPairedRounds) {
    // The bootstrap of a few blocks can be narrow by luck.
    const double least =
        std::exp(std::hypot(least_margin(over.rounds), least_margin(under.rounds)));
    interval.low = std::min(interval.low, ratio.value / least);
    interval.high = std::max(interval.high, ratio.value * least);
    return ratio;
  }
  std::vector<double> logs;
  for (std::size_t i = 0; i < shared; ++i)
    logs.push_back(log_ratio(median(over.rounds[i]), median(under.rounds[i])));
  const Middle paired = middle_of(logs);
  interval.low = std::min(std::exp(paired.value - paired.margin), ratio.value);
  interval.high = std::max(std::exp(paired.value + paired.margin), ratio.value);
  return ratio;
}

Ordering ordering_of(const Ratio& ratio, std::size_t samples) {
  if (samples < kMinSamplesForInterval) return Ordering::kTooFewSamples;
  const Interval& interval = ratio.interval;
  if (interval.low > 1 && ratio.value >= 1 + kMinDifference) return Ordering::kSlower;
  if (interval.high < 1 && 1 / ratio.value >= 1 + kMinDifference) return Ordering::kFaster;
  const bool narrow = std::max(interval.high, 1 / interval.low) <= 1 + kMaxOverlooked;
  return narrow ? Ordering::kNoDifference : Ordering::kInconclusive;
}

}  // namespace mergewise
