// SPDX-License-Identifier: Apache-2.0
#include "bench/core/terminal.hpp"
#include "tests/support/ranking_text.hpp"
#include "tests/unit/verdict/timed_cases.hpp"

#include <gmock/gmock.h>

#include <cmath>
#include <sstream>

namespace mergewise {
namespace {

class StrategyScores : public TimedCasesTest {
 public:
  static StepChange score_of(const Scores& scores, const std::string& label) {
    return std::ranges::find(scores.rows, label, &ScoredStrategy::label)->change.value();
  }

  // `optimal` takes 0.9 times DDP's step in every job. `shift` multiplies its steps.
  void add_jobs(int jobs, double shift = 1) {
    cases.clear();
    for (int job = 0; job < jobs; ++job) {
      model = std::to_string(job);
      add("ddp", 1, 100 * (job + 1));
      add("optimal", 2, 90 * (job + 1) * shift);
    }
  }

  static bool covers_a_tenth(const StrategyVerdict& verdict) {
    const Interval interval = score_of(verdict.scores.at(0), "optimal").interval.value();
    return interval.low <= -0.1 && -0.1 <= interval.high;
  }
};

TEST_F(StrategyScores, OfARatioLeaveOutAJobThatMissesItByOverATenth) {
  ratio = 2;
  for (const auto& [name, reached] : {std::pair("near", 2.19), {"above", 2.34}, {"below", 1.7}}) {
    model = name;
    add("ddp", 1, 100).set.comm_ratio = reached;
    add("optimal", 2, model == "near" ? 90 : 50).set.comm_ratio = reached;
  }
  const std::vector<Scores> scores = decide_verdict(cases).scores;
  ASSERT_EQ(scores.size(), 2U);
  EXPECT_EQ(scores[0].rankings.size(), 3U);
  EXPECT_THAT(scores[1].left_out_rankings, ::testing::ElementsAre(1, 2));
  EXPECT_NEAR(score_of(scores[1], "optimal").value, -0.1, 1e-9);
  EXPECT_THAT(summary_of_run(cases),
              ::testing::AllOf(::testing::ContainsRegex("ratio +2 +2.34 +1.70"),
                               ::testing::HasSubstr("ratio 2 (1 of 3 jobs)")));
  EXPECT_THAT(warning_on(cases, Warning::kMissedRatio), ::testing::HasSubstr("2.34)"));
}

TEST_F(StrategyScores, HaveASlowdownOfOverTwoPercentBesideTheHiddenShare) {
  for (const char* name : {"small", "large"}) {
    model = name;
    add("ddp", 1, 100, 50, 25).recorded.compute_slowdown_ns = 1.9e6;
    add("wfbp", 2, 100, 50, 10).recorded.compute_slowdown_ns = 6e6;
  }
  for (CaseRecord& record : cases) record.compute_alone_ns = 100e6;
  for (const std::string& text : {ranking(cases), summary_of_run(cases)}) {
    EXPECT_THAT(text, ::testing::HasSubstr("80 % (compute +6.0 %)"));
    EXPECT_THAT(text, ::testing::Not(::testing::HasSubstr("50 % (compute")));
  }
  EXPECT_THAT(warning_on(cases, Warning::kSlowerCompute),
              ::testing::ContainsRegex("^In wfbp on small and wfbp on large, .* 6.0 % longer"));
}

TEST_F(StrategyScores, AreGeometricMeansOverAllJobsAndForEachRatio) {
  for (const double requested : {1.0, 2.0}) {
    ratio = requested;
    for (const double step : {50.0, 200.0}) {
      model = step < 100 ? "small" : "large";
      add("ddp", 1, 100 * requested).predicted.bound_ns = 25e6 * requested;
      add("wfbp", 2, step * requested * requested);
    }
  }
  const std::vector<Scores> scores = decide_verdict(cases).scores;
  ASSERT_EQ(scores.size(), 3U);
  EXPECT_NEAR(score_of(scores[0], "wfbp").value, std::sqrt(2) - 1, 1e-9);
  EXPECT_NEAR(scores[0].bound_change.value(), -0.75, 1e-9);
  EXPECT_EQ(scores[1].comm_ratio, 1);
  EXPECT_NEAR(score_of(scores[1], "wfbp").value, 0, 1e-9);
  EXPECT_NEAR(score_of(scores[2], "wfbp").value, 1, 1e-9);
  EXPECT_FALSE(score_of(decide_verdict(StepEvidence(cases, true)).scores[0], "wfbp").interval);
}

TEST_F(StrategyScores, LeaveOutStrategiesWithoutACaseAndThenJobsThatLackAnother) {
  for (const char* name : {"a", "b", "c"}) {
    model = name;
    add("ddp", 1, 100);
    add("optimal", 2, model == "b" ? 10 : 80);
    model == "b" ? skip("wfbp") : void(add("wfbp", 3, 120));
    skip("omgs");
  }
  const Scores scores = decide_verdict(cases).scores.at(0);
  EXPECT_THAT(scores.rankings, testing::ElementsAre(0, 2));
  EXPECT_NEAR(score_of(scores, "optimal").value, -0.2, 1e-9);
  EXPECT_THAT(warning_on(cases, Warning::kLeftOutOfScore),
              testing::HasSubstr("leaves out omgs, with no time in any job, and b, where"));
}

TEST_F(StrategyScores, NeedDdpsDefault) {
  for (const char* name : {"a", "b"}) {
    model = name;
    add("ddp", 1, 100).choice.options.set("cap_bytes", std::int64_t{1000});
    add("optimal", 2, 80);
  }
  EXPECT_TRUE(decide_verdict(cases).scores.empty());
  EXPECT_THAT(summary_of_run(cases),
              testing::HasSubstr("`optimal` is the fastest in 2 of 2 jobs.\n"));
}

TEST_F(StrategyScores, FindNoGainBetweenCasesOfOnePlan) {
  for (const char* name : {"a", "b"}) {
    model = name;
    add("ddp", 1, 100);
    add("tuned", 1, 97);
  }
  const StrategyVerdict verdict = decide_verdict(cases);
  EXPECT_EQ(score_of(verdict.scores.at(0), "tuned").ordering, Ordering::kNoDifference);
  EXPECT_EQ(verdict.headlines.at(0).standing, Standing::kTie);
  EXPECT_EQ(verdict.headlines.at(0).leaders.at(0), 0U);
}

TEST_F(StrategyScores, NameAMeasurableGainForDdpBeforeALargerUncertainOne) {
  for (const char* name : {"a", "b"}) {
    model = name;
    noise = 0;
    add("ddp", 1, 100);
    add("priority", 2, 30).planned.needs = PlanNeeds::kOtherRuntime;
    add("optimal", 3, 97);
    CaseRecord& unsure = add("robust", 4, 95);
    unsure.timed.samples_ns = {50e6, 60e6, 70e6, 80e6, 95e6, 95e6, 110e6, 130e6, 150e6, 170e6};
    unsure.timed.summary = summarize(unsure.timed.samples_ns, block, 1);
  }
  EXPECT_EQ(decide_verdict(cases).headlines.at(0).for_ddp.value().index, 2U);
}

TEST_F(StrategyScores, CoverTheTrueScoreUnderNoise) {
  constexpr int kRuns = 200;
  noise = 0.03;
  block = 1;
  for (const int jobs : {2, 6}) {
    int covered = 0;
    int found = 0;
    for (int run = 0; run < kRuns; ++run) {
      add_jobs(jobs);
      const StrategyVerdict verdict = decide_verdict(cases);
      if (covers_a_tenth(verdict)) ++covered;
      if (score_of(verdict.scores[0], "optimal").ordering == Ordering::kFaster) ++found;
    }
    RecordProperty("covered_" + std::to_string(jobs), covered);
    EXPECT_GE(covered, 0.93 * kRuns);
    EXPECT_EQ(found, kRuns);
  }
}

// The samples of one launch know nothing of what shifts a strategy in that whole launch.
TEST_F(StrategyScores, OfSeveralLaunchesCoverTheNoiseBetweenThem) {
  constexpr int kRuns = 300;
  noise = 0.002;
  samples = 5;
  int pooled = 0;
  int single = 0;
  for (int run = 0; run < kRuns; ++run) {
    std::vector<std::vector<CaseRecord>> launches;
    for (int launch = 0; launch < 3; ++launch) {
      add_jobs(2, std::exp(0.02 * normal(random)));
      launches.push_back(cases);
    }
    if (covers_a_tenth(decide_verdict(StepEvidence({launches[0], launches[1], launches[2]}))))
      ++pooled;
    if (covers_a_tenth(decide_verdict(cases))) ++single;
  }
  RecordProperty("pooled", pooled);
  RecordProperty("single", single);
  EXPECT_GE(pooled, 0.92 * kRuns);
  EXPECT_LE(pooled, 0.98 * kRuns);
  EXPECT_LT(single, 0.5 * kRuns);
}

TEST_F(StrategyScores, OfTheStandardJobsFitOneScreenWithTheirWarning) {
  for (const char* name : {"resnet50", "inception_v3", "densenet121", "bert_base"}) {
    model = name;
    for (const double requested : {1.0, 2.0}) {
      ratio = requested;
      std::size_t plan = 0;
      for (const char* strategy :
           {"ddp", "wfbp", "single", "tuned", "horovod", "mg_wfbp", "optimal", "robust", "dear",
            "priority", "megatron", "deferred_gather"}) {
        ++plan;
        CaseRecord& record =
            add(strategy, plan, plan == 2 ? 6000 : 2600.0 - 70.0 * static_cast<double>(plan));
        record.predicted.bound_ns = 1800e6;
        record.planned.needs = plan < 9 ? PlanNeeds::kDdp : PlanNeeds::kNoClipping;
        if (plan == 2) record.outcome.flags = {Flag::kDrift};
      }
    }
  }
  set_terminal_columns(100);
  const std::string text = screen_text(screen_of(cases));
  set_terminal_columns(std::nullopt);
  // Each job and each strategy has one row.
  EXPECT_LE(std::ranges::count(text, '\n'), 2 * 12 + 16) << text;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 100U) << line;
  EXPECT_THAT(text, testing::HasSubstr("Do not trust"));
  const std::string all = ranking(cases) + summary_of_run(cases) + text;
  EXPECT_EQ(all.find("Do not trust"), all.rfind("Do not trust"));
}

}  // namespace
}  // namespace mergewise
