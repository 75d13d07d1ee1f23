// SPDX-License-Identifier: Apache-2.0
// A measured bus bandwidth beside what it should be, and the means to measure it.
#pragma once

#include "bench/measure/cluster_check/bus_rates.hpp"

#include <cmath>
#include <functional>
#include <ranges>
#include <span>
#include <vector>

namespace mergewise {

/// docs/validation.md has the false alarms and the missed losses of these two limits. The first
/// applies between equal tests. The second applies to any other rate: healthy clusters deliver 71
/// to 98 % of their line rate, and a link at half its rate under 50 %.
inline constexpr double kShareOfEqualTest = 0.85;
inline constexpr double kShareOfOtherRate = 0.65;

struct Bandwidth {
  enum class Scope { kInsideHost, kPair, kBestPair, kAllRanks };
  /// Where the expected rate comes from. All but the first two are a cluster file's.
  enum class Basis { kNone, kBestPair, kMeasured, kStated, kEstimated };

  Scope scope = Scope::kPair;
  BusTest test{};
  BusRate best{};  ///< of all its runs
  Basis basis = Basis::kNone;
  double expected_gb_per_s = 0;
  double needed_share = 0;    ///< of the expected rate; 0 if it is only shown
  bool is_confirmed = false;  ///< A suspect pair has run again while all others were idle.

  [[nodiscard]] double share() const { return best.gb_per_s / expected_gb_per_s; }
  [[nodiscard]] double whole_percent() const { return std::floor(100 * share()); }
  [[nodiscard]] bool fails() const { return best.gb_per_s < needed_share * expected_gb_per_s; }
};

struct BusTester {
  std::function<std::vector<BusRate>(const std::vector<BusTest>&)> run;  ///< as run_bus_tests()
  std::function<bool()> has_time;  ///< for a repetition; it must be the same on all ranks
  Bytes largest = 0;               ///< the buffer of a test that repeats none of a file
  Nanoseconds timing_ns = 0;

  /// Returns a test that sizes itself.
  [[nodiscard]] BusTest test(Collective collective, std::vector<std::size_t> hosts) const {
    return {.hosts = std::move(hosts),
            .collective = collective,
            .bytes = largest,
            .longest_ns = timing_ns,
            .timing_ns = timing_ns};
  }

  /// Runs the rows' tests at the same time. Each row keeps its best rate.
  void measure(std::span<Bandwidth> rows) const {
    const std::vector<BusTest> tests(std::from_range,
                                     rows | std::views::transform(&Bandwidth::test));
    for (const auto [row, rate] : std::views::zip(rows, run(tests))) {
      if (rate.gb_per_s > row.best.gb_per_s) row.best = rate;
    }
  }
  void measure(Bandwidth& row) const { measure(std::span(&row, 1)); }
};

}  // namespace mergewise
