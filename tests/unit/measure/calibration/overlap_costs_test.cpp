// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/overlap_costs.hpp"

#include <gtest/gtest.h>

#include <random>
#include <vector>

namespace mergewise {
namespace {

// Ten rounds with a noise of 1 ms, in which 40 ms of communication overlap with compute.
OverlapCosts fitted_to(const OverlapCosts& planted, std::mt19937_64& engine) {
  std::normal_distribution<double> noise(0, 1e6);
  const auto samples = [&](double buckets) {
    std::vector<OverlapSample> all(10, {0, 40e6, buckets});
    for (OverlapSample& one : all)
      one.lost_ns = planted.slowdown * one.overlapped_ns + buckets * planted.bucket_overhead_ns +
                    noise(engine);
    return all;
  };
  const std::vector<OverlapSample> few = samples(5);
  return fit_overlap_costs(few, samples(31));
}

TEST(OverlapCosts, PlantedCostsAreFoundAndNoiseIsRarelyTakenForAnOverhead) {
  std::mt19937_64 engine(1);
  int false_overheads = 0;
  int false_slowdowns = 0;
  for (int round = 0; round < 200; ++round) {
    const OverlapCosts found = fitted_to({0.6, 300e3}, engine);
    EXPECT_NEAR(found.slowdown, 0.6, 0.05);
    EXPECT_NEAR(found.bucket_overhead_ns, 300e3, 90e3);
    const OverlapCosts none = fitted_to({}, engine);
    EXPECT_LT(none.slowdown, 0.05);
    if (none.bucket_overhead_ns > 0) ++false_overheads;
    if (none.slowdown > 0) ++false_slowdowns;
  }
  RecordProperty("false_overheads", false_overheads);
  EXPECT_LE(false_overheads, 16);
  EXPECT_LE(false_slowdowns, 20);
}

TEST(OverlapCosts, TheSlowdownStaysWithinItsLimits) {
  std::mt19937_64 engine(2);
  EXPECT_EQ(fitted_to({3, 0}, engine).slowdown, kMaxSlowdown);
  EXPECT_EQ(fitted_to({-1, 0}, engine).slowdown, 0);
  const std::vector<OverlapSample> one_tensor{{5e6, 0, 0}, {5e6, 0, 0}};
  EXPECT_EQ(fit_overlap_costs(one_tensor, one_tensor).slowdown, 0);
  EXPECT_EQ(fit_overlap_costs(one_tensor, one_tensor).bucket_overhead_ns, 0);
}

TEST(OverlapCosts, QueueingIgnoresOneDisturbedRoundAndMayBeNegative) {
  std::vector<OverlapSample> rounds{
      {.queueing_ns = 3e5}, {.queueing_ns = 9e6}, {.queueing_ns = 2e5}};
  EXPECT_EQ(fit_overlap_costs(rounds, rounds).queueing_ns, 3e5);
  rounds = {{.queueing_ns = -1e4}};
  EXPECT_EQ(fit_overlap_costs(rounds, rounds).queueing_ns, -1e4);
}

TEST(OverlapCosts, AJobsCollectivesAreNoFasterThanOnAnIdleGpu) {
  Profile profile;
  profile.tensors.emplace_back().bytes = 4;
  profile.all_reduce.emplace().back_to_back = LinearCost{30e3, 0};
  profile.all_reduce->beside_compute = LinearCost{100e3, 0};
  EXPECT_EQ(job_queueing({.queueing_ns = -60e3}, profile), -60e3);
  EXPECT_EQ(job_queueing({.queueing_ns = -90e3}, profile), -70e3);
}

}  // namespace
}  // namespace mergewise
