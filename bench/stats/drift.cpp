// SPDX-License-Identifier: Apache-2.0
// Applies t-tests to the logarithms of the samples: to the slope of a least-squares line, and to
// the difference between the levels before and after the likeliest jump.
#include "bench/stats/drift.hpp"

#include "bench/core/median.hpp"
#include "bench/stats/student.hpp"
#include "bench/stats/summary.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

// A run of 80 steady cases then has a false alarm in 3 % of all tries. The test for a jump gets a
// tenth of these.
constexpr double kFalseAlarms = 0.03 / 80;

// Returns the variance of residuals that have two fitted parameters. The samples of a round often
// share a disturbance, and are then no independent evidence.
double residual_variance(const std::vector<double>& residuals, const SampleRounds& rounds) {
  double squares = 0;
  double between_rounds = 0;
  std::size_t i = 0;
  for (const auto round : rounds) {
    double sum = 0;
    for (const std::size_t end = i + round.size(); i < end; ++i) {
      squares += residuals[i] * residuals[i];
      sum += residuals[i];
    }
    between_rounds += sum * sum / static_cast<double>(round.size());
  }
  const auto count = static_cast<double>(residuals.size());
  if (const auto groups = static_cast<double>(rounds.size()); groups >= 4 && groups < count) {
    const double between = between_rounds / (groups - 2);
    if (between > 4 * (squares - between_rounds) / (count - groups)) return between;
  }
  return squares / (count - 2);
}

bool has_slope(std::vector<double> logs, const SampleRounds& rounds) {
  // A true drift of 2 % is rarely estimated below this.
  constexpr double kMinDrift = 0.0125;
  const auto count = static_cast<double>(logs.size());
  const auto position = [&](std::size_t i) { return static_cast<double>(i) - (count - 1) / 2; };
  const double spread = count * (count * count - 1) / 12;
  const double level = mean(logs);
  double slope = 0;
  for (std::size_t i = 0; i < logs.size(); ++i) slope += position(i) * (logs[i] - level) / spread;
  if (std::abs(slope) * (count - 1) < kMinDrift) return false;
  for (std::size_t i = 0; i < logs.size(); ++i) logs[i] -= level + slope * position(i);
  const double error = std::max(std::sqrt(residual_variance(logs, rounds) / spread), 1e-12);
  return student_tails(slope / error, logs.size() - 2) < 0.9 * kFalseAlarms;
}

// Tests the level of the first `split` samples against that of the others.
bool jumps_at(std::vector<double> logs, const SampleRounds& rounds, std::size_t split) {
  // A true jump of 5 % is rarely estimated below this.
  constexpr double kMinJump = 0.04;
  // Disturbances only add time. One fast step therefore shows a level, but one or two slow ones do
  // not.
  constexpr std::size_t kMinStay = 3;
  const std::span before = std::span(logs).first(split);
  const std::span after = std::span(logs).subspan(split);
  const double jump = median(after) - median(before);
  if (std::abs(jump) < kMinJump || after.size() < kMinStay || (jump < 0 && split < kMinStay))
    return false;
  // One disturbed step at either level must not hide the jump.
  double* slowest = nullptr;
  for (const std::span<double> part : {before, after}) {
    const double level = median(part);
    for (double& sample : part) {
      sample -= level;
      if (slowest == nullptr || sample > *slowest) slowest = &sample;
    }
  }
  const bool drops_slowest = *slowest > kMinJump / 2 && logs.size() >= 8;
  if (drops_slowest) *slowest = 0;
  const double weight = 1 / static_cast<double>(split) + 1 / static_cast<double>(after.size());
  const double error = std::max(std::sqrt(residual_variance(logs, rounds) * weight), 1e-12);
  const double allowed = kFalseAlarms / 10 / static_cast<double>(logs.size());
  return student_tails(jump / error, logs.size() - (drops_slowest ? 3 : 2)) <
         (drops_slowest ? allowed / static_cast<double>(logs.size()) : allowed);
}

// Returns the split with the largest difference of the means, in units of its error.
std::size_t likeliest_split(const std::vector<double>& logs) {
  const auto count = static_cast<double>(logs.size());
  const double level = mean(logs);
  std::size_t best = 1;
  double largest = 0;
  double sum = 0;
  for (std::size_t split = 1; split < logs.size(); ++split) {
    sum += logs[split - 1] - level;
    const auto first = static_cast<double>(split);
    if (const double score = sum * sum / (first * (count - first)); score > largest) {
      largest = score;
      best = split;
    }
  }
  return best;
}

// A single slow step would attract the split, so that is looked for without such steps.
bool has_jump(const std::vector<double>& logs, const SampleRounds& rounds) {
  std::vector<double> calm = logs;
  for (std::size_t i = 0; i < logs.size(); ++i) {
    const double left = logs[i == 0 ? 1 : i - 1];
    const double right = logs[i + 1 == logs.size() ? i - 1 : i + 1];
    calm[i] = std::min(logs[i], std::max(left, right));
  }
  return jumps_at(logs, rounds, likeliest_split(calm));
}

}  // namespace

bool drifts(const SampleRounds& rounds) {
  std::vector<double> logs;
  for (const auto round : rounds) {
    for (const double sample : round) logs.push_back(std::log(std::max(sample, 1.0)));
  }
  return logs.size() >= 6 && (has_slope(logs, rounds) || has_jump(logs, rounds));
}

}  // namespace mergewise
