// SPDX-License-Identifier: Apache-2.0
#include "bench/stats/drift.hpp"

#include "bench/stats/student.hpp"
#include "tests/unit/stats/noise.hpp"

#include <gtest/gtest.h>

#include <cmath>
#include <string>

namespace mergewise {
namespace {

TEST(Student, HasTheBoundsOfThePrintedTables) {
  for (const auto& [degrees, bound] :
       {std::pair(1U, 12.706), {2U, 4.303}, {5U, 2.571}, {30U, 2.042}})
    EXPECT_NEAR(student_bound(0.05, degrees), bound, 0.001);
  EXPECT_NEAR(student_tails(-3.922, 18), 0.001, 1e-5);
}

double rate_of_drifts(double drift, double noise, std::size_t count, std::size_t block, int cases) {
  SplitMix64 random(5);
  double found = 0;
  for (int i = 0; i < cases; ++i) {
    std::vector<double> samples = test::noisy_steps(1e6, noise, count, random);
    for (std::size_t k = 0; k < count; ++k)
      samples[k] += 1e6 * drift * (static_cast<double>(k) / static_cast<double>(count - 1) - 0.5);
    if (drifts(split_rounds(samples, block))) ++found;
  }
  return found / cases;
}

TEST(Drift, SteadyNoiseRarelyDiscreditsARunOf80Cases) {
  double worst = 0;
  for (const double noise : {0.01, 0.05}) {
    for (const auto& [count, block] : {std::pair(10U, 2U), {10U, 5U}, {20U, 1U}, {40U, 5U}})
      worst = std::max(worst, 1 - std::pow(1 - rate_of_drifts(0, noise, count, block, 40'000), 80));
  }
  RecordProperty("runs", std::to_string(worst));
  EXPECT_LE(worst, 0.039);
}

TEST(Drift, OfFiveStandardDeviationsIsFoundIn20Samples) {
  for (const std::size_t count : {10U, 20U}) {
    double least = 1;
    for (const double drift : {0.02, -0.02, 0.1, 0.25}) {
      for (const std::size_t block : {1U, 2U, 4U, 5U})
        least = std::min(least, rate_of_drifts(drift, std::abs(drift) / 5, count, block, 1000));
    }
    RecordProperty("in_" + std::to_string(count), std::to_string(least));
    EXPECT_GE(least, count == 20 ? 0.9 : 0.2);
  }
}

// The samples from `at` on are longer by `jump`. One of all is disturbed if `spike` is not 0.
double rate_of_jumps(double jump, double noise, std::size_t count, std::size_t at,
                     double spike = 0) {
  constexpr int kCases = 1000;
  SplitMix64 random(6);
  double found = 0;
  for (int i = 0; i < kCases; ++i) {
    std::vector<double> samples = test::noisy_steps(1e6, noise, count, random);
    for (std::size_t k = at; k < count; ++k) samples[k] *= 1 + jump;
    samples[at + random.below(count - at)] *= 1 + spike;
    if (drifts(split_rounds(samples, 1))) ++found;
  }
  return found / kCases;
}

TEST(Drift, IncludesAJumpOfFivePercentThatStays) {
  for (const auto& [count, noise] : {std::pair(10U, 0.0025), {20U, 0.005}}) {
    double least = 1;
    for (std::size_t at = 1; at + 3 <= count; ++at) {
      least = std::min(least, rate_of_jumps(0.05, noise, count, at));
      if (at >= 3) least = std::min(least, rate_of_jumps(-0.05, noise, count, at));
    }
    RecordProperty("in_" + std::to_string(count), std::to_string(least));
    EXPECT_GE(least, 0.9) << count;
  }
  EXPECT_GE(rate_of_jumps(0.09, 0.003, 10, 2, 0.3), 0.95);
}

TEST(Drift, IsFoundInTheStepsOfAnAllGatherThatBecameSlow) {
  const std::vector<double> steps{1694, 1696, 1872, 1869, 1870, 1869, 1870, 1868, 1871, 1922};
  EXPECT_TRUE(drifts(split_rounds(steps, 1)));
}

TEST(Drift, IsRarelyMadeByDisturbedSteps) {
  constexpr int kCases = 40'000;
  SplitMix64 random(7);
  double found = 0;
  for (int i = 0; i < kCases; ++i) {
    std::vector<double> samples = test::noisy_steps(1e6, 0.003, 10, random);
    for (double& sample : samples) {
      if (random.below(10) == 0) sample *= 1 + 0.003 * static_cast<double>(random.below(100));
    }
    if (drifts(split_rounds(samples, 1))) ++found;
  }
  const double runs = 1 - std::pow(1 - found / kCases, 80);
  RecordProperty("runs", std::to_string(runs));
  EXPECT_LE(runs, 0.039);
}

TEST(Drift, IsNeitherATinyTrendNorOneSlowStep) {
  EXPECT_EQ(rate_of_drifts(0.01, 0, 20, 1, 1), 0);
  EXPECT_EQ(rate_of_drifts(0.02, 0, 20, 1, 1), 1);
  std::vector<double> samples(20, 1e6);
  samples[0] = 3e6;
  EXPECT_FALSE(drifts(split_rounds(samples, 1)));
}

}  // namespace
}  // namespace mergewise
