// SPDX-License-Identifier: Apache-2.0
// Counts how often the interval of a change and of a score covers the truth in generated launches.
#include "bench/core/median.hpp"
#include "bench/verdict/step_evidence.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cmath>
#include <random>

namespace mergewise {
namespace {

// The standard deviations between launches, as multiples of that which the rounds leave.
struct LaunchSpread {
  double of_judged = 0;
  double of_others = 0;
};

// Two jobs of three equal strategies, whose rounds differ in speed by 5 % and their steps by 3 %.
std::vector<CaseRecord> equal_strategies(const LaunchSpread& spread, std::mt19937_64& random) {
  constexpr double kNoise = 0.03;
  constexpr std::size_t kRounds = 10;
  std::normal_distribution<> normal;
  std::vector<CaseRecord> cases;
  for (const char* model : {"first", "second"}) {
    std::vector<double> speeds(kRounds);
    for (double& speed : speeds) speed = 0.05 * normal(random);
    for (std::size_t plan = 1; plan <= 3; ++plan) {
      CaseRecord& record = cases.emplace_back(CaseRecord{.job = {.model = model, .ranks = 2}});
      record.outcome.status = CaseStatus::kOk;
      record.planned.plan = plan_from_ends("test", {plan, 99});
      const double level = (plan == 2 ? spread.of_judged : spread.of_others) * kNoise /
                           std::sqrt(kRounds) * normal(random);
      for (const double speed : speeds)
        record.timed.samples_ns.push_back(1e8 * std::exp(level + speed + kNoise * normal(random)));
      record.timed.summary.emplace().count = kRounds;
      record.timed.summary->median = median(record.timed.samples_ns);
    }
  }
  return cases;
}

TEST(LaunchCoverage, ChangesAndScoresCoverTheTruthHoweverTheLaunchesVary) {
  constexpr int kTrials = 1500;
  std::mt19937_64 random(1);
  for (const std::size_t count : {2, 3, 5}) {
    for (const LaunchSpread spread :
         {LaunchSpread{0, 0}, {1.1, 1.1}, {2, 0}, {5, 0}, {30, 0}, {3, 3}, {10, 10}}) {
      int of_job = 0;
      int of_score = 0;
      for (int trial = 0; trial < kTrials; ++trial) {
        std::vector<std::vector<CaseRecord>> launches;
        for (std::size_t i = 0; i < count; ++i)
          launches.push_back(equal_strategies(spread, random));
        const StepEvidence evidence(
            std::vector<std::span<const CaseRecord>>(launches.begin(), launches.end()));
        const auto covers = [](const StepChange& change) {
          return int{change.interval.value().low <= 0 && 0 <= change.interval.value().high};
        };
        of_job += covers(evidence.mean_change({1}, {0}));
        of_score += covers(evidence.mean_change({1, 4}, {0, 3}));
      }
      const std::string name =
          fmt::format("launches_{}_spread_{}_{}", count, spread.of_judged, spread.of_others);
      RecordProperty(name, fmt::format("{} and {} of {}", of_job, of_score, kTrials));
      EXPECT_GE(std::min(of_job, of_score), 0.93 * kTrials) << name;
    }
  }
}

}  // namespace
}  // namespace mergewise
