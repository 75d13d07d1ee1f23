// SPDX-License-Identifier: Apache-2.0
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
  RatioSite site{2, 2, {}};
  site.costs.all_reduce.emplace().isolated = LinearCost{15e6, 0};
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
}

}  // namespace
}  // namespace mergewise
