// SPDX-License-Identifier: Apache-2.0
// Estimates the middle of a few values, of which some may be disturbed.
#pragma once

#include <cstddef>
#include <vector>

namespace mergewise {

struct TrimmedMean {
  double value = 0;
  double variance = 0;      ///< of `value`; 0 without a degree of freedom
  std::size_t degrees = 0;  ///< of freedom of that variance
};

/// The `cut` values at each end count only by their rank (Tukey and McLaughlin's trimmed t). At
/// least one must remain.
[[nodiscard]] TrimmedMean trimmed_mean(std::vector<double> values, std::size_t cut);
/// Cuts a fifth at each end.
[[nodiscard]] TrimmedMean trimmed_mean(const std::vector<double>& values);

/// Returns the sample variance, or 0 for fewer than two values.
[[nodiscard]] double variance_of(const std::vector<double>& values);

}  // namespace mergewise
