// SPDX-License-Identifier: Apache-2.0
#include "bench/stats/trimmed_mean.hpp"

#include "bench/stats/summary.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace mergewise {
namespace {

double squares_around_mean(const std::vector<double>& values) {
  const double middle = mean(values);
  double squares = 0;
  for (const double value : values) squares += (value - middle) * (value - middle);
  return squares;
}

}  // namespace

TrimmedMean trimmed_mean(std::vector<double> values, std::size_t cut) {
  std::ranges::sort(values);
  const auto kept = std::span(values).subspan(cut, values.size() - 2 * cut);
  for (double& value : values) value = std::clamp(value, kept.front(), kept.back());
  const std::size_t degrees = kept.size() - 1;
  return {.value = mean(kept),
          .variance = degrees == 0 ? 0
                                   : squares_around_mean(values) /
                                         static_cast<double>(kept.size() * degrees),
          .degrees = degrees};
}

TrimmedMean trimmed_mean(const std::vector<double>& values) {
  return trimmed_mean(values, values.size() / 5);
}

double variance_of(const std::vector<double>& values) {
  return values.size() < 2 ? 0
                           : squares_around_mean(values) / static_cast<double>(values.size() - 1);
}

}  // namespace mergewise
