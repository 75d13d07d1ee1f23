// SPDX-License-Identifier: Apache-2.0
// Applies a t-test to the slope of a least-squares line through the logarithms of the samples.
#include "bench/stats/drift.hpp"

#include "bench/stats/student.hpp"
#include "bench/stats/summary.hpp"

#include <cmath>

namespace mergewise {

bool drifts(const SampleRounds& rounds) {
  // A run of 80 steady cases then has a false alarm in 3 % of all tries.
  constexpr double kFalseAlarms = 0.03 / 80;
  // A true drift of 2 % is rarely estimated below this.
  constexpr double kMinDrift = 0.0125;
  std::vector<double> logs;
  for (const auto round : rounds) {
    for (const double sample : round) logs.push_back(std::log(std::max(sample, 1.0)));
  }
  if (logs.size() < 6) return false;
  const auto count = static_cast<double>(logs.size());
  const auto position = [&](std::size_t i) { return static_cast<double>(i) - (count - 1) / 2; };
  const double spread = count * (count * count - 1) / 12;
  const double level = mean(logs);
  double slope = 0;
  for (std::size_t i = 0; i < logs.size(); ++i) slope += position(i) * (logs[i] - level) / spread;
  if (std::abs(slope) * (count - 1) < kMinDrift) return false;

  double squares = 0;
  double between_rounds = 0;
  std::size_t i = 0;
  for (const auto round : rounds) {
    double sum = 0;
    for (const std::size_t end = i + round.size(); i < end; ++i) {
      const double residual = logs[i] - level - slope * position(i);
      squares += residual * residual;
      sum += residual;
    }
    between_rounds += sum * sum / static_cast<double>(round.size());
  }
  // The samples of a round often share a disturbance, and are then no independent evidence.
  double variance = squares / (count - 2);
  if (const auto groups = static_cast<double>(rounds.size()); groups >= 4 && groups < count) {
    const double between = between_rounds / (groups - 2);
    if (between > 4 * (squares - between_rounds) / (count - groups)) variance = between;
  }
  const double error = std::max(std::sqrt(variance / spread), 1e-12);
  return student_tails(slope / error, logs.size() - 2) < kFalseAlarms;
}

}  // namespace mergewise
