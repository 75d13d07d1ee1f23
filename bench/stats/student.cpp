// SPDX-License-Identifier: Apache-2.0
#include "bench/stats/student.hpp"

#include <algorithm>
#include <cmath>
#include <numbers>

namespace mergewise {

// This is the finite series for whole degrees. More than 200 change a bound by less than 2 %.
double student_tails(double t, std::size_t degrees) {
  degrees = std::min<std::size_t>(degrees, 200);
  const double angle = std::atan(std::abs(t) / std::sqrt(static_cast<double>(degrees)));
  const double cosine = std::cos(angle);
  const bool odd = degrees % 2 == 1;
  double term = std::sin(angle) * (odd ? cosine : 1);
  double sum = 0;
  for (std::size_t k = odd ? 3 : 2; k <= degrees; k += 2) {
    sum += term;
    term *= cosine * cosine * static_cast<double>(k - 1) / static_cast<double>(k);
  }
  return 1 - (odd ? 2 / std::numbers::pi * (angle + sum) : sum);
}

double student_bound(double probability, std::size_t degrees) {
  double low = 0;
  double high = 1 / probability;
  for (int step = 0; step < 30; ++step) {
    const double middle = (low + high) / 2;
    (student_tails(middle, degrees) > probability ? low : high) = middle;
  }
  return high;
}

}  // namespace mergewise
