// SPDX-License-Identifier: Apache-2.0
// Draws seeded step times for the tests of error rates.
#pragma once

#include "bench/stats/random.hpp"

#include <vector>

namespace mergewise::test {

/// Returns a nearly normal number with a standard deviation of 1.
inline double normal(SplitMix64& random) {
  double sum = -6;
  for (int i = 0; i < 12; ++i) sum += static_cast<double>(random.below(1001)) / 1000;
  return sum;
}

/// `noise` is the relative standard deviation.
inline std::vector<double> noisy_steps(double step, double noise, std::size_t count,
                                       SplitMix64& random) {
  std::vector<double> samples(count);
  for (double& sample : samples) sample = step * (1 + noise * normal(random));
  return samples;
}

}  // namespace mergewise::test
