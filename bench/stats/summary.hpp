// SPDX-License-Identifier: Apache-2.0
// Computes quantiles and bootstrap confidence intervals of timing samples. The functions are pure
// and give the same result on every machine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace mergewise {

/// Linear interpolation between order statistics (R's type 7). q in [0, 1]. Throws std::logic_error
/// when empty.
[[nodiscard]] double quantile(std::span<const double> samples, double q);
[[nodiscard]] double mean(std::span<const double> samples);

/// With fewer samples an interval is only their range: it is not shown, and decides nothing.
inline constexpr std::size_t kMinSamplesForInterval = 5;

struct Interval {
  double low = 0;
  double high = 0;
  double confidence = 0;  ///< 0.95
};

/// Percentile interval of the median by the moving-block bootstrap: successive samples of one
/// process are correlated, so whole blocks of `block` consecutive samples are drawn. Deterministic
/// for a seed. Fewer than two blocks: [min, max].
[[nodiscard]] Interval bootstrap_median(std::span<const double> samples, std::size_t block,
                                        std::uint64_t seed, double confidence = 0.95,
                                        int resamples = 1000);

/// Returns the narrowest interval between two of the samples that covers their true median with a
/// probability of 15/16 or more, whatever their distribution. That is the range of five samples,
/// and leaves out both extremes of ten. There is none for fewer than five.
[[nodiscard]] std::optional<Interval> median_interval(std::span<const double> samples);

struct Summary {
  std::size_t count = 0;
  double median = 0;
  double mean = 0;
  double minimum = 0;
  double p95 = 0;
  double p99 = 0;
  Interval interval;  ///< of the median
};
[[nodiscard]] Summary summarize(std::span<const double> samples, std::size_t block,
                                std::uint64_t seed);

/// Relative half width of an interval: (high - low) / 2 / middle.
[[nodiscard]] double relative_half_width(const Interval& interval, double middle);

}  // namespace mergewise
