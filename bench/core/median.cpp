// SPDX-License-Identifier: Apache-2.0
#include "bench/core/median.hpp"

#include "bench/core/error.hpp"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace mergewise {

double median(std::span<const double> samples) {
  MERGEWISE_CHECK(!samples.empty(), "a median needs samples");
  std::vector<double> sorted(samples.begin(), samples.end());
  std::ranges::sort(sorted);
  const double below = sorted[(sorted.size() - 1) / 2];
  const double above = sorted[sorted.size() / 2];
  return below + (above - below) / 2;  // rounds exactly like an interpolated quantile
}

}  // namespace mergewise
