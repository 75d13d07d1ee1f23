// SPDX-License-Identifier: Apache-2.0
// Decides whether one measured time is shorter than another. Every verdict on two plans comes from
// this rule.
#pragma once

#include "bench/stats/rounds.hpp"
#include "bench/stats/summary.hpp"

#include <cstddef>

namespace mergewise {

/// Times that differ by less than this fraction count as equal.
inline constexpr double kMinDifference = 0.01;
/// A comparison that finds no difference is inconclusive if its interval reaches beyond this
/// fraction.
inline constexpr double kMaxOverlooked = 0.05;

enum class Ordering { kFaster, kSlower, kNoDifference, kInconclusive, kTooFewSamples };
/// Returns "faster", "slower", "no_difference", "inconclusive" or "too_few_samples".
[[nodiscard]] const char* name_of(Ordering ordering);

/// The ratio of two medians, with its confidence interval.
struct Ratio {
  double value = 1;
  Interval interval;
};

/// Returns a ratio whose 95 % interval reaches this far on either side of its logarithm.
[[nodiscard]] Ratio with_margin(double value, double margin);

/// Returns the ratio of the medians of `over` and `under`, whose intervals were bootstrapped with
/// blocks of `block` samples. Swapping the two gives the reciprocal.
[[nodiscard]] Ratio median_ratio(const Summary& over, const Summary& under, std::size_t block);

/// Interleaved cases are compared round by round if they share this many rounds.
inline constexpr std::size_t kMinPairedRounds = 5;

/// The measurements of one case. `rounds` may be empty if only the summary is known.
struct MeasuredTimes {
  Summary summary;
  SampleRounds rounds;
};

/// Returns the ratio of the medians, with the interval that verdicts rest on. If the two were
/// `interleaved`, it comes from the ratios within their rounds, in which a change of the machine's
/// speed cancels. The interval always contains the ratio of the medians.
[[nodiscard]] Ratio time_ratio(const MeasuredTimes& over, const MeasuredTimes& under,
                               std::size_t block, bool interleaved);

/// Returns what a ratio says about its numerator. `samples` is the smaller of the two counts.
[[nodiscard]] Ordering ordering_of(const Ratio& ratio, std::size_t samples);

}  // namespace mergewise
