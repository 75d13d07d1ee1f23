// SPDX-License-Identifier: Apache-2.0
#include "bench/cost/slowed_costs.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/ratio/ratio_jobs.hpp"
#include "bench/result/resume.hpp"

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

#include <cmath>
#include <span>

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

// An H200 took these times for ResNet-50, since cuDNN has no fast kernel for the largest batch.
TEST(BatchSearch, StopsBeforeABatchWhoseKernelsAreFarSlower) {
  const auto time = [](std::int64_t batch) {
    return batch <= 1024 ? 90e6 * static_cast<double>(batch) / 1024 : 3842e6;
  };
  EXPECT_EQ(BatchSearch(time, 3000).reaching(100e6).first, 1024);
}

TEST(BatchSearch, KeepsAGivenBatchThatFits) {
  BatchSearch search([](std::int64_t batch) { return static_cast<double>(batch); }, 300);
  EXPECT_EQ(search.at_most(256), std::pair(std::int64_t{256}, 256.0));
  EXPECT_EQ(search.at_most(512).first, 300);
}

TEST(BatchSearch, KnowsTheLargestBatchThatFits) {
  for (const std::int64_t limit : {1, 2, 37, 64, 1 << 20})
    EXPECT_EQ(largest_batch([&](std::int64_t batch) { return batch <= limit; }), limit);
}

class RatioJobsTest : public ::testing::Test {
 protected:
  void add(const char* model, const std::vector<double>& ratios) {
    WorkloadConfig config;
    config.model = model;
    config.batch = 32;
    for (const double ratio : ratios)
      workloads_.emplace_back(load_workload(config, "v100")).ratio = RatioFit{ratio, true};
  }
  std::vector<LoadedWorkload> searched(const KeptFits& kept = {}) {
    RatioJobs jobs(workloads_, site_, kept);
    std::vector<LoadedWorkload> fitted;
    for (const LoadedWorkload& given : workloads_) {
      if (jobs.needs_search(jobs.job_of(given))) jobs.search(jobs.job_of(given));
      fitted.push_back(jobs.job_of(given));
    }
    return fitted;
  }

  std::vector<LoadedWorkload> workloads_;
  LinearCost all_reduce_{15e6, 0};
  std::vector<std::string> searches_;
  // A sample takes 10 ms, and 10 fit.
  RatioSite site_{
      2,
      [this](const LoadedWorkload& job) {
        return make_profile(job.workload, 2, {CollectiveCost{all_reduce_, {}, {}}, {}, {}});
      },
      true,
      [this](const LoadedWorkload& job) {
        searches_.push_back(job.workload.name);
        return BatchSearch([](std::int64_t batch) { return 1e7 * static_cast<double>(batch); }, 10);
      }};
};

TEST_F(RatioJobsTest, GetTheirBatchesOrSayWhatCanBeHad) {
  add("resnet18", {0.01, 0.5, 1.9, 1.4, 3.5, 100.0});
  const auto jobs = searched();
  const auto reason = [&](std::size_t i) { return jobs[i].ratio.value().skipped; };
  EXPECT_THAT(reason(0), ::testing::EndsWith("fits, 10, gives 0.15"));
  EXPECT_EQ(jobs[1].workload.batch, 3);
  EXPECT_THAT(reason(2), ::testing::EndsWith("measured for comm_ratio 1.4"));
  EXPECT_EQ(reason(1) + reason(3), "");
  EXPECT_THAT(reason(4), ::testing::EndsWith("fits, 1, gives 1.5"));
  EXPECT_THAT(reason(5), ::testing::EndsWith("at most 1.5"));

  const RatioFit earlier{0.5, true};
  EXPECT_EQ(searched({{job_key("resnet18", 4, earlier, 2), {4, earlier}}})[1].workload.batch, 4);

  site_.rule.min_backward_ns = 35e6;
  const auto slowed = searched();
  for (const LoadedWorkload& job : std::span(slowed).subspan(1)) {
    EXPECT_EQ(job.workload.batch, 4) << "the smallest power of two that takes 35 ms";
    EXPECT_EQ(job.ratio.value().skipped, "");
    EXPECT_DOUBLE_EQ(15e6 * job.ratio->slowed.value().factor, 40e6 * job.ratio->requested);
  }
  EXPECT_FALSE(slowed[0].ratio.value().slowed) << "this link is slow enough";
  site_.rule.min_backward_ns = 1e9;
  EXPECT_EQ(searched()[1].workload.batch, 8);
}

TEST_F(RatioJobsTest, EachModelIsSearchedInItsTurnAndOnlyOnce) {
  add("resnet18", {0.5, 0.25});
  add("resnet50", {0.5});
  RatioJobs jobs(workloads_, site_, {});
  EXPECT_THAT(searches_, ::testing::IsEmpty());
  const LoadedWorkload& later = jobs.job_of(workloads_[2]);
  EXPECT_NEAR(later.workload.backward_ns(), 30e6, 1) << "the budget needs this estimate";
  Result unfinished;
  unfinished.fitted_jobs = jobs.search(jobs.job_of(workloads_[0]));
  EXPECT_EQ(jobs.job_of(workloads_[1]).workload.batch, 6);
  EXPECT_TRUE(jobs.needs_search(later));

  EXPECT_EQ(searched(kept_fits(fitted_jobs_of(unfinished)))[1].workload.batch, 6);
  EXPECT_THAT(searches_, ::testing::ElementsAre("resnet18", "resnet50"));
}

TEST_F(RatioJobsTest, ALinkThatFollowsTheBatchGetsTheRateOfTheRatio) {
  add("resnet18", {0.01, 1, 2, 8});
  all_reduce_ = {5e5, 4};  // 188 ms, which no batch that fits reaches
  site_.rule = {35e6, 1e6};
  EXPECT_EQ(searched()[1].workload.batch, 10);
  site_.link_follows_batch = true;
  const auto jobs = searched();
  EXPECT_FALSE(jobs[0].ratio.value().slowed) << "the latency alone exceeds 0.4 ms";
  for (const LoadedWorkload& job : std::span(jobs).subspan(1)) {
    EXPECT_EQ(job.workload.batch, 4);
    const SlowedLink link = job.ratio.value().slowed.value();
    EXPECT_EQ(link.factor < 1, job.ratio->requested < 8);
    const CostModel cost = slowed(all_reduce_, Collective::kAllReduce, 2, link.waits);
    EXPECT_NEAR(cost(job.total_bytes()), 40e6 * job.ratio->requested, 10);
    EXPECT_NEAR(cost(1), 1e6, 10);
  }
}

TEST_F(RatioJobsTest, ALinkThatIsSlowEnoughStillGetsTheLatency) {
  add("resnet18", {1, 0.98, 8});
  all_reduce_ = {3e4, 1};  // 47 ms, and 60 ms with the latency
  site_.rule = {.min_backward_ns = 15e6, .min_latency_ns = 13.3e6};
  const auto jobs = searched();
  EXPECT_EQ(jobs[0].workload.batch, 6) << "the ratio counts the wait";
  EXPECT_FALSE(changes_link_rate(jobs[0].ratio.value()));
  EXPECT_THAT(jobs[1].ratio.value().skipped, ::testing::EndsWith("measured for comm_ratio 1"));
  EXPECT_TRUE(changes_link_rate(jobs[2].ratio.value()));
  for (const std::size_t job : {0U, 2U}) {
    const LinkWaits waits = jobs[job].ratio.value().slowed.value().waits;
    EXPECT_NEAR(slowed(all_reduce_, Collective::kAllReduce, 2, waits)(1), 13.3e6, 10);
  }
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
