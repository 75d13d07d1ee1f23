// SPDX-License-Identifier: Apache-2.0
#include "bench/stats/comparison.hpp"

#include "bench/stats/random.hpp"
#include "tests/unit/stats/noise.hpp"

#include <gtest/gtest.h>

#include <cmath>

namespace mergewise {
namespace {

Ordering ordering_between(double low, double value, double high, std::size_t samples = 10) {
  return ordering_of({value, {low, high, 0.95}}, samples);
}

TEST(Ordering, NeedsOnePercentAndAnIntervalWithoutOne) {
  EXPECT_EQ(ordering_between(1.001, 1.011, 1.3), Ordering::kSlower);
  EXPECT_EQ(ordering_between(0.7, 0.989, 0.999), Ordering::kFaster);
  EXPECT_EQ(ordering_between(1.008, 1.009, 1.01), Ordering::kNoDifference);
  EXPECT_EQ(ordering_between(0.999, 1.02, 1.049), Ordering::kNoDifference);
  EXPECT_EQ(ordering_between(0.999, 1.02, 1.051), Ordering::kInconclusive);
  EXPECT_EQ(ordering_between(0.95, 1, 1.001), Ordering::kInconclusive);
  EXPECT_EQ(ordering_between(2, 2, 2, 4), Ordering::kTooFewSamples);
}

// Summarizes times that are about normally distributed, with a standard deviation of 5 %.
Summary noisy_summary(double median, std::size_t count, std::size_t block, SplitMix64& random) {
  return summarize(test::noisy_steps(median, 0.05, count, random), block, 1);
}

TEST(MedianRatio, IsTheReciprocalTheOtherWayRound) {
  SplitMix64 random(1);
  const Summary one = noisy_summary(1e6, 10, 5, random);
  const Summary other = noisy_summary(2e6, 35, 5, random);
  const Ratio forth = median_ratio(one, other, 5);
  const Ratio back = median_ratio(other, one, 5);
  EXPECT_NEAR(forth.value, one.median / other.median, 1e-12);
  EXPECT_NEAR(forth.interval.low * back.interval.high, 1, 1e-12);
  EXPECT_NEAR(forth.interval.high * back.interval.low, 1, 1e-12);
  EXPECT_TRUE(std::isfinite(median_ratio(one, Summary{}, 5).interval.high));
}

// Returns the fraction of all pairs of 100 and 100 runs in which one is called faster or slower.
double rate_of_differences(double factor, std::size_t count, std::size_t block, bool interleaved) {
  constexpr std::size_t kRuns = 100;
  SplitMix64 random(7);
  std::vector<std::vector<double>> samples(2 * kRuns);
  std::vector<MeasuredTimes> runs;
  for (std::vector<double>& own : samples) {
    own = test::noisy_steps(runs.size() < kRuns ? 1e6 * factor : 1e6, 0.05, count, random);
    runs.push_back({summarize(own, block, 1), split_rounds(own, block)});
  }
  double found = 0;
  for (const MeasuredTimes& one : std::span(runs).first(kRuns)) {
    for (const MeasuredTimes& other : std::span(runs).last(kRuns)) {
      const Ordering ordering = ordering_of(time_ratio(one, other, block, interleaved), count);
      if (ordering == Ordering::kFaster || ordering == Ordering::kSlower) ++found;
    }
  }
  return found / (kRuns * kRuns);
}

TEST(TimeRatio, RarelyTellsEqualPlansApartAndFindsAPlantedGain) {
  for (const auto& [count, block] :
       {std::pair(10U, 5U), {10U, 2U}, {10U, 1U}, {20U, 5U}, {20U, 1U}, {50U, 5U}}) {
    for (const bool interleaved : {true, false}) {
      const double false_alarms = rate_of_differences(1, count, block, interleaved);
      const double found = rate_of_differences(0.8, count, block, interleaved);
      const std::string name = std::to_string(count) + "_in_blocks_of_" + std::to_string(block) +
                               (interleaved ? "" : "_apart");
      RecordProperty(name, std::to_string(false_alarms) + " " + std::to_string(found));
      EXPECT_LE(false_alarms, 0.06) << name;
      EXPECT_GE(found, count == 2 * block ? 0.98 : 0.995) << name;
    }
  }
}

TEST(TimeRatio, FindsASmallGainOnAMachineWhoseSpeedVariesFromRoundToRound) {
  SplitMix64 random(3);
  int paired = 0;
  int apart = 0;
  for (int run = 0; run < 100; ++run) {
    std::vector<double> fast;
    std::vector<double> slow;
    for (const double step : test::noisy_steps(1e6, 0.1, 10, random)) {
      fast.push_back(step * (0.96 + 0.01 * test::normal(random)));
      slow.push_back(step * (1 + 0.01 * test::normal(random)));
    }
    const MeasuredTimes over{summarize(fast, 1, 1), split_rounds(fast, 1)};
    const MeasuredTimes under{summarize(slow, 1, 1), split_rounds(slow, 1)};
    if (ordering_of(time_ratio(over, under, 1, true), 10) == Ordering::kFaster) ++paired;
    if (ordering_of(time_ratio(over, under, 1, false), 10) == Ordering::kFaster) ++apart;
  }
  EXPECT_GE(paired, 95);
  EXPECT_LE(apart, 5);
}

}  // namespace
}  // namespace mergewise
