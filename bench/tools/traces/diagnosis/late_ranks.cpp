// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/diagnosis/late_ranks.hpp"

#include "bench/core/median.hpp"
#include "bench/stats/summary.hpp"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <numeric>
#include <span>

namespace mergewise {
namespace {

/// Returns P(T > t) for Student's T (Abramowitz and Stegun, 26.7.3 and 26.7.4).
double student_tail(double t, std::size_t degrees) {
  degrees = std::min<std::size_t>(degrees, 200);
  const double angle = std::atan(t / std::sqrt(static_cast<double>(degrees)));
  const double cosine = std::cos(angle);
  const bool odd = degrees % 2 == 1;
  double term = odd ? cosine : 1;
  double sum = 0;
  for (std::size_t power = odd ? 1 : 0; power + 2 <= degrees; power += 2) {
    sum += term;
    term *= cosine * cosine * static_cast<double>(power + 1) / static_cast<double>(power + 2);
  }
  const double inside = std::sin(angle) * sum;
  return std::max((1 - (odd ? (angle + inside) * 2 / std::numbers::pi : inside)) / 2, 0.0);
}

/// Returns the probability of `hits` or more in `trials` independent trials.
double binomial_tail(std::size_t hits, std::size_t trials, double probability) {
  std::vector<double> exactly{1};
  for (std::size_t trial = 0; trial < trials; ++trial) {
    exactly.push_back(0);
    for (std::size_t k = trial + 1; k > 0; --k) {
      exactly[k] = exactly[k] * (1 - probability) + exactly[k - 1] * probability;
    }
    exactly[0] *= 1 - probability;
  }
  return std::accumulate(exactly.begin() + static_cast<std::ptrdiff_t>(hits), exactly.end(), 0.0);
}

std::vector<Nanoseconds> mean_waits(const WaitTable& waits) {
  std::vector<Nanoseconds> means(waits.front().size());
  for (const auto& step : waits) {
    for (std::size_t rank = 0; rank < means.size(); ++rank) {
      means[rank] += step[rank] / static_cast<double>(waits.size());
    }
  }
  return means;
}

/// The residual deviation of a two-way analysis of variance, by steps and ranks.
Nanoseconds pooled_deviation(const WaitTable& waits, const std::vector<Nanoseconds>& means) {
  const Nanoseconds overall = mean(means);
  double squares = 0;
  for (const auto& step : waits) {
    const Nanoseconds shift = mean(step) - overall;
    for (std::size_t rank = 0; rank < means.size(); ++rank) {
      squares += std::pow(step[rank] - shift - means[rank], 2);
    }
  }
  return std::sqrt(squares / static_cast<double>((waits.size() - 1) * (means.size() - 1)));
}

/// Compares one rank with those on time by two t-tests. The one with the variation of all ranks
/// has more degrees of freedom, and the one with its own is not misled by other ranks that take
/// turns. Bonferroni's correction covers both tests and all ranks.
Lateness lateness_of(std::size_t rank, std::span<const std::size_t> on_time, const WaitTable& waits,
                     Nanoseconds pooled, Nanoseconds min_lateness) {
  const auto steps = static_cast<double>(waits.size());
  const auto others = static_cast<double>(on_time.size());
  std::vector<Nanoseconds> differences;
  for (const auto& step : waits) {
    Nanoseconds sum = 0;
    for (const std::size_t other : on_time) sum += step[other];
    differences.push_back(sum / others - step[rank]);
  }
  Lateness found{{}, waits.size(), 0, mean(differences)};
  for (const Nanoseconds difference : differences) {
    found.late_steps += difference > 0 ? 1 : 0;
    found.deviation += std::pow(difference - found.by, 2) / (steps - 1);
  }
  found.deviation = std::sqrt(found.deviation);
  if (median(differences) < min_lateness) return found;
  // Steps that agree by accident, or by rounding, must not give infinite evidence.
  const auto t = [&](Nanoseconds deviation) {
    return found.by * std::sqrt(steps) / std::max(deviation, min_lateness / 10);
  };
  const std::size_t ranks = waits.front().size();
  // Ranks that are late together may share their batches, and then vary like a single rank.
  const double units = static_cast<double>(ranks) / (static_cast<double>(ranks) - others);
  const double spread =
      pooled * std::sqrt(1 - 1 / static_cast<double>(ranks)) * units / (units - 1);
  const double tail =
      std::min(student_tail(t(found.deviation), waits.size() - 1),
               student_tail(t(spread), (waits.size() - 1) * static_cast<std::size_t>(units - 1)));
  found.chance = std::min(2 * static_cast<double>(ranks) * tail, 1.0);
  return found;
}

/// Compares the latest rank of a single step with the scatter of the others (Grubbs' test).
Lateness outlier_of(std::vector<Nanoseconds> waits, Nanoseconds min_lateness, double level) {
  const auto latest = std::ranges::min_element(waits);
  Lateness found{{static_cast<std::size_t>(latest - waits.begin())}, 1, 1, -*latest};
  waits.erase(latest);
  const auto others = static_cast<double>(waits.size());
  const Nanoseconds usual = mean(waits);
  found.by += usual;
  for (const Nanoseconds wait : waits) found.deviation += std::pow(wait - usual, 2) / (others - 1);
  found.deviation = std::sqrt(found.deviation * (1 + 1 / others));
  const double t = found.by / std::max(found.deviation, min_lateness / 10);
  found.chance = std::min((others + 1) * student_tail(t, waits.size() - 1), 1.0);
  // Lengths of batches have a longer tail than the test assumes.
  constexpr double kFarOut = 10;
  if (found.chance > level || t < kFarOut) found.ranks.clear();
  return found;
}

}  // namespace

Lateness steadily_late_ranks(const WaitTable& waits, Nanoseconds min_lateness, double level) {
  if (waits.size() == 1 && waits[0].size() >= 4) return outlier_of(waits[0], min_lateness, level);
  if (waits.size() < 2 || waits.front().size() < 2) return {{}, waits.size()};
  const std::vector<Nanoseconds> means = mean_waits(waits);
  const Nanoseconds pooled = pooled_deviation(waits, means);
  std::vector<std::size_t> order(means.size());
  std::ranges::iota(order, std::size_t{0});
  std::ranges::stable_sort(order,
                           [&](std::size_t a, std::size_t b) { return means[a] < means[b]; });
  Lateness least;
  for (std::size_t count = order.size() / 2; count > 0; --count) {
    const std::span<const std::size_t> on_time = std::span(order).subspan(count);
    least = lateness_of(order[count - 1], on_time, waits, pooled, min_lateness);
    // One early rank raises the mean of the others, and must not make an ordinary rank look late.
    const Nanoseconds gap = means[order[count]] - means[order[count - 1]];
    const double allowed = count == 1 ? level : std::min(level, kMaxChance) / 2;
    if (least.chance > allowed || gap < std::max(least.by / 2, min_lateness)) continue;
    least.ranks.assign(order.begin(), order.begin() + static_cast<std::ptrdiff_t>(count));
    break;
  }
  return least;
}

Lateness ranks_that_stall(const WaitTable& waits) {
  Lateness found{{}, waits.size()};
  if (waits.empty()) return found;
  const std::size_t ranks = waits.front().size();
  std::vector<std::size_t> stalls(ranks);
  double probability = 0;
  for (const auto& step : waits) {
    const Nanoseconds longest = *std::ranges::max_element(step);
    found.by += longest / static_cast<double>(waits.size());
    for (std::size_t rank = 0; rank < ranks; ++rank) {
      if (step[rank] >= longest / 2) continue;
      ++stalls[rank];
      probability += 1 / static_cast<double>(ranks * waits.size());
    }
  }
  found.late_steps = *std::ranges::max_element(stalls);
  for (std::size_t rank = 0; rank < ranks; ++rank) {
    if (stalls[rank] == found.late_steps) found.ranks.push_back(rank);
  }
  if (2 * found.late_steps <= waits.size() || 2 * found.ranks.size() > ranks) found.ranks.clear();
  found.chance = std::min(
      static_cast<double>(ranks) * binomial_tail(found.late_steps, waits.size(), probability), 1.0);
  return found;
}

}  // namespace mergewise
