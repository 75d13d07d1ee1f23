// SPDX-License-Identifier: Apache-2.0
// Fits a line by least absolute deviations. Such a line passes through two of the points, unless
// its latency or its slope is 0.
#include "bench/cost/fit.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

MeasuredPoints evenly_spaced(const MeasuredPoints& points) {
  constexpr std::size_t kMaxPoints = 64;
  if (points.size() <= kMaxPoints) return points;
  MeasuredPoints kept;
  for (std::size_t i = 0; i < kMaxPoints; ++i)
    kept.push_back(points[i * (points.size() - 1) / (kMaxPoints - 1)]);
  return kept;
}

// A point adds at most 1, however wrong it is. Half the time counts as much as twice the time.
double absolute_deviation(const LinearCost& line, const MeasuredPoints& points) {
  double sum = 0;
  for (const auto& [bytes, time] : points) {
    const Nanoseconds fitted = line.at(bytes);
    if (fitted + time > 0) sum += std::abs(fitted - time) / (fitted + time);
  }
  return sum;
}

}  // namespace

MeasuredCost points_for_sizes(const MeasuredCost& table, Bytes smallest, Bytes largest) {
  constexpr Bytes kSmallestFitted = 2048;
  // With fewer points, a single wrong one can decide the line.
  constexpr std::ptrdiff_t kLeastPoints = 5;
  const MeasuredPoints& points = table.points;
  const auto size = &MeasuredPoints::value_type::first;
  auto end = std::ranges::lower_bound(points, largest, {}, size);
  if (end != points.end()) ++end;
  auto begin =
      std::ranges::upper_bound(points.begin(), end, std::max(smallest, kSmallestFitted), {}, size);
  if (begin != points.begin()) --begin;
  while (end - begin < kLeastPoints && begin != points.begin()) --begin;
  while (end - begin < kLeastPoints && end != points.end()) ++end;
  return {MeasuredPoints(begin, end)};
}

LinearCost fit_robust_line(const MeasuredCost& table) {
  const MeasuredPoints points = evenly_spaced(table.points);
  LinearCost best;
  double least = absolute_deviation(best, points);
  const auto consider = [&](const LinearCost& line) {
    if (line.a_ns < 0 || line.b_ns_per_byte < 0) return;
    const double deviation = absolute_deviation(line, points);
    if (deviation >= least) return;
    least = deviation;
    best = line;
  };
  for (std::size_t i = 0; i < points.size(); ++i) {
    const auto [bytes, time] = points[i];
    consider({time, 0});
    if (bytes > 0) consider({0, time / static_cast<double>(bytes)});
    for (std::size_t j = i + 1; j < points.size(); ++j) {
      const double slope = (points[j].second - time) / static_cast<double>(points[j].first - bytes);
      consider({time - slope * static_cast<double>(bytes), slope});
    }
  }
  return best;
}

}  // namespace mergewise
