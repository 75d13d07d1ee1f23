// SPDX-License-Identifier: Apache-2.0
#include "bench/cost/slowed_costs.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/ratio/ratio_jobs.hpp"
#include "bench/result/resume.hpp"

#include <gmock/gmock.h>

#include <cmath>

namespace mergewise {
namespace {

TEST(BatchSearch, FindsTheNearestBatchWithFewMeasurements) {
  for (const double floor_ns : {0.0, 300.0}) {
    const auto time = [&](std::int64_t batch) {
      return std::max(floor_ns, 5 + 10.0 * static_cast<double>(batch));
    };
    for (const double target : {1.0, 19.0, 31.0, 340.0, 2000.0, 1e6}) {
      int measured = 0;
      BatchSearch search(
          [&](std::int64_t batch) {
            ++measured;
            EXPECT_LE(batch, 500);
            return time(batch);
          },
          500);
      const double miss = std::abs(std::log(search.nearest(target).second / target));
      for (std::int64_t batch = 1; batch <= 500; ++batch)
        ASSERT_LE(miss, std::max(0.03, std::abs(std::log(time(batch) / target)))) << target;
      EXPECT_LE(measured, 10) << target;
    }
  }
}

TEST(BatchSearch, ReachesALengthWithoutTimingEveryPowerOfTwo) {
  int measured = 0;
  const auto reached = [&](double floor_ns, double exponent, double least_ns) {
    measured = 0;
    const auto time = [&](std::int64_t batch) {
      ++measured;
      return std::max(floor_ns, std::pow(static_cast<double>(batch), exponent));
    };
    return BatchSearch(time, 3000).reaching(least_ns).first;
  };
  EXPECT_EQ(reached(0, 1, 1), 1);
  EXPECT_EQ(reached(0, 1, 512), 512);
  EXPECT_EQ(reached(0, 1, 1e6), 2048);
  EXPECT_EQ(reached(0, 2, 100), 16);
  EXPECT_EQ(reached(40, 1, 500), 512);
  EXPECT_LE(measured, 4);
}

TEST(BatchSearch, KnowsTheLargestBatchThatFits) {
  for (const std::int64_t limit : {1, 2, 37, 64, 1 << 20})
    EXPECT_EQ(largest_batch([&](std::int64_t batch) { return batch <= limit; }), limit);
}

TEST(RatioJobs, GetTheirBatchesOrSayWhatCanBeHad) {
  WorkloadConfig config;
  config.model = "resnet18";
  config.batch = 32;
  std::vector<LoadedWorkload> workloads;
  for (const double ratio : {0.01, 0.5, 1.9, 1.4, 3.5, 100.0})
    workloads.emplace_back(load_workload(config, "v100")).ratio = RatioFit{ratio, true};
  RatioSite site{
      2, [](const LoadedWorkload& job, bool) {
        return make_profile(job.workload, 2, {CollectiveCost{LinearCost{15e6, 0}, {}, {}}, {}, {}});
      }};
  site.search = [](const LoadedWorkload&) {
    return BatchSearch([](std::int64_t batch) { return 10e6 * static_cast<double>(batch); }, 10);
  };
  const auto jobs = fit_ratios(workloads, site, {});
  const auto reason = [&](std::size_t i) { return jobs.at(&workloads[i]).ratio.value().skipped; };
  EXPECT_THAT(reason(0), ::testing::EndsWith("fits, 10, gives 0.15"));
  EXPECT_EQ(jobs.at(&workloads[1]).workload.batch, 3);
  EXPECT_THAT(reason(2), ::testing::EndsWith("measured for comm_ratio 1.4"));
  EXPECT_EQ(reason(1) + reason(3), "");
  EXPECT_THAT(reason(4), ::testing::EndsWith("fits, 1, gives 1.5"));
  EXPECT_THAT(reason(5), ::testing::EndsWith("at most 1.5"));

  const RatioFit earlier{0.5, true};
  const KeptFits kept{{job_id("resnet18", 4, earlier, 2), {4, earlier}}};
  EXPECT_EQ(fit_ratios(workloads, site, kept).at(&workloads[1]).workload.batch, 4);

  site.rule.min_backward_ns = 35e6;
  const auto slowed = fit_ratios(workloads, site, {});
  for (std::size_t i = 1; i < workloads.size(); ++i) {
    const LoadedWorkload& job = slowed.at(&workloads[i]);
    EXPECT_EQ(job.workload.batch, 4) << "the smallest power of two that takes 35 ms";
    EXPECT_EQ(job.ratio.value().skipped, "");
    EXPECT_DOUBLE_EQ(15e6 * job.ratio->slowed.value().factor, 40e6 * job.ratio->requested);
  }
  EXPECT_FALSE(slowed.at(workloads.data()).ratio.value().slowed) << "this link is slow enough";
  site.rule.min_backward_ns = 1e9;
  EXPECT_EQ(fit_ratios(workloads, site, {}).at(&workloads[1]).workload.batch, 8);
}

TEST(SlowedCosts, AddTheWaitsToEveryFormAtEverySize) {
  const std::vector<CostModel> forms{LinearCost{10, 1}, BestOfCost{{{10, 3}, {500, 1}}},
                                     MeasuredCost{{{64, 90}}},
                                     MeasuredCost{{{64, 90}, {256, 80}, {1024, 700}}}};
  for (const CostModel& cost : forms) {
    const CostModel slower = slowed(cost, Collective::kAllGather, 4, {1000, 2});
    for (const Bytes bytes : {1, 30, 64, 200, 900, 1 << 20})
      EXPECT_NEAR(slower(bytes), cost(bytes) + 1000 + 6 * static_cast<double>(bytes), 1e-3)
          << bytes;
    EXPECT_EQ(slower(0), 0);
  }
}

}  // namespace
}  // namespace mergewise
