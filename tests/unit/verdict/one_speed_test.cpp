// SPDX-License-Identifier: Apache-2.0
// Plays scaling runs on a machine whose speed changes, with the performance model as the truth.
#include "bench/result/one_speed.hpp"

#include "bench/core/median.hpp"
#include "bench/plan/comm_ratio.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/verdict/decide.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <random>

namespace mergewise {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr std::size_t kTensors = 60;
constexpr Nanoseconds kForward = 90e6;
constexpr Nanoseconds kCompute = 270e6;

struct Machine {
  double speed = 1;         // the factor of the layer times
  double drift = 0;         // by which that factor differs between sets
  double noise = 0;         // of a step's speed; a third as much hits its backward pass alone
  double overlap_cost = 1;  // the factor of a backward pass beside collectives
  double network_cost = 1;
};

Profile profile_on(int ranks, double gbps, double network_cost = 1) {
  Profile profile;
  profile.forward_ns = kForward;
  profile.ranks = ranks;
  for (std::size_t i = 0; i < kTensors; ++i) {
    profile.tensors.push_back({.name = fmt::format("t{}", i),
                               .bytes = 1 << 19,
                               .backward_ns = (kCompute - kForward) / kTensors,
                               .forward_ns = {},
                               .layer = {},
                               .shape = {}});
  }
  const double others = network_cost * (ranks - 1);
  profile.all_reduce =
      CollectiveCost{LinearCost{60e3 * others, 16 * others / ranks / gbps}, {}, {}};
  return profile;
}

MergePlan equal_buckets(std::size_t count) {
  std::vector<std::size_t> ends;
  for (std::size_t i = 1; i <= count; ++i) ends.push_back(i * kTensors / count);
  return plan_from_ends("test", ends);
}

Nanoseconds true_step(const JobRecord& job, const MergePlan& plan, const Machine& machine,
                      double speed, double backward = 1) {
  Profile profile = profile_on(job.ranks, std::max(job.gbps, 1.0), machine.network_cost);
  scale_layer_times(profile, speed);
  for (ProfileTensor& tensor : profile.tensors)
    tensor.backward_ns *= backward * machine.overlap_cost;
  return predict_iteration(TimeModel(profile), plan);
}

class OneSpeed : public ::testing::Test {
 public:
  std::vector<CaseRecord> launch(const Machine& machine) {
    std::vector<CaseRecord> cases;
    add_set(cases, machine,
            {.model = "net", .batch = 1, .ranks = 1, .running_ranks = 1, .accumulation = 1});
    for (const int ranks : {4, 16, 64}) {
      for (const double gbps : {1.0, 2.5, 10.0}) {
        add_set(cases, machine,
                {.model = "net",
                 .batch = 1,
                 .ranks = ranks,
                 .running_ranks = 1,
                 .accumulation = 1,
                 .cluster = "ring",
                 .gbps = gbps});
      }
    }
    correct_to_one_speed({cases});
    return cases;
  }

  // The efficiency that this machine has at the speed to which the case was corrected.
  static double true_efficiency(const CaseRecord& record, const Machine& machine) {
    const Nanoseconds compute = record.timed.corrected.value().compute_ns;
    return compute / true_step(record.job, record.planned.plan, machine, compute / kCompute);
  }

 private:
  void add_set(std::vector<CaseRecord>& cases, const Machine& machine, const JobRecord& job) {
    const double of_set = machine.speed * (1 + machine.drift * static_cast<double>(random_() % 2));
    const auto vary = [&](double share) {
      return std::exp(share * machine.noise * normal_(random_));
    };
    Timing alone;
    for (int round = 0; round < 5; ++round) {
      const double speed = of_set * vary(1);
      alone.compute_alone_forward_ns.push_back(speed * kForward);
      alone.compute_alone_rounds_ns.push_back(speed *
                                              (kForward + vary(1.0 / 3) * (kCompute - kForward)));
    }
    for (const std::size_t buckets : {1, 2, 3, 4, 6, 10, 20, 30, 60}) {
      CaseRecord& record = cases.emplace_back(CaseRecord{.job = job, .timed = alone});
      record.choice.strategy = fmt::format("of{}", buckets);
      record.outcome = {.status = CaseStatus::kOk,
                        .flags = {job.ranks > 1 ? Flag::kLinkEmulated : Flag::kOneRank}};
      record.planned.plan = equal_buckets(buckets);
      record.predicted.steps_by_speed =
          speed_response(profile_on(job.ranks, std::max(job.gbps, 1.0)), record.planned.plan);
      for (int round = 0; round < 5; ++round) {
        const double speed = of_set * vary(1);
        record.timed.forward_samples_ns.push_back(speed * kForward);
        record.timed.samples_ns.push_back(
            true_step(job, record.planned.plan, machine, speed, vary(1.0 / 3)));
      }
      record.timed.summary = summarize(record.timed.samples_ns, 1, 1);
      record.compute_alone_ns = median(alone.compute_alone_rounds_ns);
    }
  }

  std::mt19937_64 random_{1};
  std::normal_distribution<> normal_;
};

TEST_F(OneSpeed, EveryEfficiencyHoldsForTheStatedSpeedAlthoughTheSetsHadOthers) {
  const Machine machine{.drift = 0.25};
  const std::vector<CaseRecord> cases = launch(machine);
  const StrategyVerdict verdict = decide_verdict(cases);
  ASSERT_EQ(cases.size(), 90U);
  double raw_error = 0;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const double truth = true_efficiency(cases[i], machine);
    EXPECT_NEAR(verdict.rows[i].efficiency.value.value(), truth, 0.002) << i;
    raw_error = std::max(
        raw_error, std::abs(*cases[i].compute_alone_ns / cases[i].timed.summary->median - truth));
  }
  EXPECT_GT(raw_error, 0.05);
  EXPECT_THAT(verdict.conditions,
              ElementsAre(HasSubstr(
                  "corrected to one speed of the machine, at which compute alone takes")));
}

TEST_F(OneSpeed, LaunchesAtDifferentSpeedsAgree) {
  std::vector<CaseRecord> fast = launch({.speed = 0.72});
  std::vector<CaseRecord> slow = launch({.speed = 1.19});
  correct_to_one_speed({fast, slow});
  for (std::size_t i = 0; i < fast.size(); ++i)
    EXPECT_NEAR(fast[i].timed.corrected->step_ns / slow[i].timed.corrected->step_ns, 1, 0.003) << i;
}

TEST_F(OneSpeed, ASlowdownFromOverlapAndASlowerNetworkStayInTheResult) {
  for (const Machine& machine : {Machine{.drift = 0.25, .overlap_cost = 1.04},
                                 Machine{.drift = 0.25, .network_cost = 1.25}}) {
    const std::vector<CaseRecord> cases = launch(machine);
    const StrategyVerdict verdict = decide_verdict(cases);
    double kept = 0;
    double planted = 0;
    double error = 0;
    for (std::size_t i = 0; i < cases.size(); ++i) {
      const double efficiency = verdict.rows[i].efficiency.value.value();
      // Between the two speeds, a case may turn from compute to the network as its limit. The model
      // does not know the planted cause, so it then misses by a part of that cause.
      const double miss = std::abs(efficiency - true_efficiency(cases[i], machine));
      EXPECT_LT(miss, 1 - 1 / (machine.overlap_cost * machine.network_cost)) << i;
      error += miss;
      kept += true_efficiency(cases[i], {}) - efficiency;
      planted += true_efficiency(cases[i], {}) - true_efficiency(cases[i], machine);
    }
    EXPECT_GT(planted / 90, 0.01);
    EXPECT_LT(error / 90, 0.01);
    EXPECT_NEAR(kept / planted, 1, 0.1);
  }
}

TEST_F(OneSpeed, ASteadyMachineKeepsItsSamplesAndGetsNoRemark) {
  const std::vector<CaseRecord> cases = launch({.speed = 1.3});
  for (const CaseRecord& record : cases) {
    for (std::size_t i = 0; i < 5; ++i)
      EXPECT_DOUBLE_EQ(record.timed.corrected.value().samples_ns[i], record.timed.samples_ns[i]);
  }
  EXPECT_TRUE(decide_verdict(cases).conditions.empty());
}

TEST_F(OneSpeed, TheIntervalsCoverTheTruth) {
  const Machine machine{.drift = 0.25, .noise = 0.06};
  int covered = 0;
  for (int trial = 0; trial < 10; ++trial) {
    const std::vector<CaseRecord> cases = launch(machine);
    const StrategyVerdict verdict = decide_verdict(cases);
    for (std::size_t i = 0; i < cases.size(); ++i) {
      const Estimate& found = verdict.rows[i].efficiency;
      const double truth = true_efficiency(cases[i], machine);
      covered += found.low <= truth && truth <= found.high ? 1 : 0;
    }
  }
  RecordProperty("covered_of_900", covered);
  EXPECT_GE(covered, 855);
}

TEST_F(OneSpeed, AStepWithoutItsOwnForwardTimeTakesTheSpeedOfItsRound) {
  const Machine machine{.drift = 0.25};
  std::vector<CaseRecord> cases = launch(machine);
  for (CaseRecord& record : cases) record.timed.forward_samples_ns.clear();
  correct_to_one_speed({cases});
  const StrategyVerdict verdict = decide_verdict(cases);
  for (std::size_t i = 0; i < cases.size(); ++i)
    EXPECT_NEAR(verdict.rows[i].efficiency.value.value(), true_efficiency(cases[i], machine), 0.002)
        << i;
}

}  // namespace
}  // namespace mergewise
