// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/recommend/recommendation.hpp"

#include "bench/measure/run/records.hpp"
#include "bench/measure/session/run_session.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/stats/random.hpp"
#include "bench/tools/recommend/best_cases.hpp"
#include "bench/verdict/decide.hpp"
#include "tests/support/one_set.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr std::size_t kBlock = 5;
const RecommendationFiles kFiles{"out/plan.json", "out/profile.json", "out/result.json"};

// 40 samples around a median, spread over +- `spread` of it.
CaseRecord measured(const std::string& strategy, Nanoseconds median, double spread = 0.002,
                    std::vector<std::size_t> ends = {1, 2, 3}) {
  CaseRecord record;
  record.choice.strategy = strategy;
  record.outcome.status = CaseStatus::kOk;
  record.planned.plan = plan_from_ends(strategy, ends);
  SplitMix64 random(ends.size());
  for (int i = 0; i < 20; ++i) {
    const double off = spread * static_cast<double>(random.below(1001)) / 1000;
    record.timed.samples_ns.insert(record.timed.samples_ns.end(),
                                   {median * (1 - off), median * (1 + off)});
  }
  record.timed.summary = summarize(record.timed.samples_ns, kBlock, 1);
  record.timed.block = kBlock;
  record.predicted.step_ns = median;
  return record;
}

CaseRecord failed(const std::string& strategy) {
  CaseRecord record;
  record.choice.strategy = strategy;
  record.outcome.status = CaseStatus::kFailed;
  record.outcome.reason = "element 3 is wrong";
  record.planned.plan = plan_from_ends(strategy, {3});
  return record;
}

// `advised` stands for the choice of the result's advice.
Recommendation of(const std::vector<CaseRecord>& cases, std::optional<std::size_t> advised = {}) {
  return recommend(cases, decide_verdict(cases), false, advised);
}

// Returns the sentence of the JSON, and what the terminal says about the plan.
std::string words_of(const Recommendation& found) {
  return recommendation_json(found, kFiles)["text"].get<std::string>() + "\n" +
         plan_line(found, kFiles) + plan_uses_text(found, kFiles);
}

TEST(Recommendation, MergesWhereThatSavesMoreThanNoise) {
  const auto found = of(
      {measured("wfbp", 100e6), measured("ddp", 92e6, 0.002, {1, 3}), measured("single", 95e6)}, 1);
  EXPECT_EQ(found.verdict, Verdict::kMerge);
  EXPECT_NEAR(found.saved->part, 0.08, 0.001);
  EXPECT_LT(found.saved->interval.low, 0.08);
  EXPECT_GT(found.saved->interval.high, 0.08);
  EXPECT_EQ(found.measured[0].choice.strategy, "ddp");
  EXPECT_THAT(words_of(found),
              AllOf(HasSubstr("merge as ddp: 2 buckets, saves 8.0 ms (8.0 to 8.1 ms)"),
                    HasSubstr("(92.0 ms instead of 100.0 ms)"), HasSubstr("out/plan.json"),
                    HasSubstr("--strategy ddp --export horovod")));
  EXPECT_EQ(found.measured[1].choice.strategy, "single");
  EXPECT_TRUE(found.runner_up_slower->matters());
}

TEST(Recommendation, GivesDdpsListAsJson) {
  auto found = of({measured("wfbp", 100e6), measured("optimal", 92e6, 0.002, {1, 3})}, 1);
  found.caps = {Bytes{1} << 19, Bytes{3} << 20};
  EXPECT_EQ(recommendation_json(found, kFiles)["bucket_cap_mb_list"], nlohmann::json({0.5, 3}));
}

TEST(Recommendation, DoesNotMergeWhereThatLoses) {
  const auto found = of({measured("wfbp", 100e6), measured("single", 112e6, 0.002, {3})}, 0);
  EXPECT_EQ(found.verdict, Verdict::kDoNotMerge);
  EXPECT_NEAR(found.saved->part, -0.12, 0.001);
  EXPECT_THAT(words_of(found),
              AllOf(HasSubstr("do not merge: sending every tensor alone is the fastest; merging as "
                              "single (one bucket) loses 12.0 ms (11."),
                    HasSubstr("the buckets of wfbp)")));
}

TEST(Recommendation, SaysThatADifferenceWithinNoiseIsNone) {
  for (const double merged : {97e6, 103e6}) {
    const auto found = of({measured("wfbp", 100e6, 0.2), measured("ddp", merged, 0.2, {1, 3})});
    EXPECT_EQ(found.verdict, Verdict::kNoDifference) << merged;
    EXPECT_FALSE(found.saved->distinguishable());
    EXPECT_THAT(words_of(found),
                AllOf(HasSubstr("undecided: merging as ddp"), HasSubstr("within the noise")));
  }
}

TEST(Recommendation, SaysThatLessThanOnePercentIsNoDifferenceHoweverSure) {
  for (const double merged : {99.2e6, 100.8e6}) {
    const auto found =
        of({measured("wfbp", 100e6, 0.0001), measured("ddp", merged, 0.0001, {1, 3})});
    EXPECT_EQ(found.verdict, Verdict::kNoDifference) << merged;
    EXPECT_TRUE(found.saved->distinguishable());
    EXPECT_THAT(words_of(found), HasSubstr("which is below 1 %"));
  }
}

TEST(Recommendation, OfATieTheFirstStrategyWins) {
  const auto even = of({measured("wfbp", 90e6), measured("ddp", 90e6), measured("single", 90e6)});
  EXPECT_EQ(even.verdict, Verdict::kNoDifference);
  EXPECT_EQ(even.measured[0].choice.strategy, "wfbp");
  const auto merged =
      of({measured("wfbp", 100e6), measured("ddp", 90e6), measured("optimal", 90e6)});
  EXPECT_EQ(merged.measured[0].choice.strategy, "ddp");
  EXPECT_FALSE(merged.runner_up_slower->distinguishable());
  EXPECT_FALSE(merged.runner_up_slower->matters());
}

TEST(Recommendation, MakesNoDifferenceWhereAllPlansAreTheSame) {
  CaseRecord other = failed("single");
  other.outcome.status = CaseStatus::kSkipped;
  const auto found = of({measured("wfbp", 100e6), other});
  EXPECT_EQ(found.verdict, Verdict::kNoDifference);
  EXPECT_THAT(words_of(found), HasSubstr("every strategy makes the same plan"));
}

TEST(Recommendation, HasNoVerdictWithoutBothSides) {
  EXPECT_EQ(of({failed("wfbp"), measured("ddp", 90e6), measured("single", 95e6)}).verdict,
            Verdict::kUnknown);
  EXPECT_EQ(of({}).verdict, Verdict::kUnknown);
  const auto found = of({measured("wfbp", 90e6), failed("ddp")});
  EXPECT_EQ(found.verdict, Verdict::kUnknown);
  EXPECT_THAT(words_of(found), HasSubstr("no verdict"));
  EXPECT_EQ(recommendation_json(found, kFiles)["plans"][1]["reason"], "element 3 is wrong");
}

TEST(Recommendation, HasTheVerdictOfTheResult) {
  for (const double merged : {90e6, 96e6, 98e6, 99.5e6}) {
    const std::vector cases{measured("wfbp", 100e6, 0.1), measured("ddp", merged, 0.1, {1, 3})};
    const PlanComparison stored = compare_plans(cases).at(0);
    EXPECT_EQ(of(cases).saved->interval.low, -(stored.ratio.interval.high - 1));
    EXPECT_EQ(of(cases).verdict == Verdict::kMerge, stored.ordering == Ordering::kFaster);
  }
}

TEST(Recommendation, HasTheDoubtsOfTheResult) {
  std::vector cases{measured("wfbp", 100e6, 0.4), measured("ddp", 97e6, 0.4, {1, 3})};
  EXPECT_THAT(of(cases).low_power, ::testing::StartsWith("Too noisy to rank"));
  EXPECT_TRUE(recommendation_json(of(cases), kFiles)["low_power"].is_string());
  cases[0].outcome.flags = {Flag::kUnstable};
  EXPECT_THAT(
      of(cases).trust->value("text", ""),
      AllOf(::testing::StartsWith("Do not trust the time of `wfbp`:"), HasSubstr("run again")));
  EXPECT_EQ(recommendation_json(of(cases), kFiles)["trust"]["level"], "distrusted");
}

TEST(Recommendation, SaysHowFarThePredictionsWereOff) {
  CaseRecord best = measured("ddp", 90e6);
  best.predicted.step_ns = 81e6;
  CaseRecord alone = measured("wfbp", 100e6);
  alone.predicted.step_ns = 125e6;
  const auto json = recommendation_json(of({alone, best}), kFiles);
  EXPECT_NEAR(json["plans"][0]["prediction_error"].get<double>(), -0.1, 0.001);
  EXPECT_NEAR(json["largest_prediction_error"].get<double>(), 0.25, 0.001);
}

TEST(Recommendation, IsNotToBeTrustedForAClusterWithFlags) {
  CaseRecord alone = measured("wfbp", 100e6);
  EXPECT_EQ(recommendation_json(of({alone, measured("ddp", 90e6)}), kFiles)["trust_for_a_cluster"],
            true);
  for (const Flag flag : {Flag::kOversubscribed, Flag::kLinkEmulated, Flag::kFewSamples}) {
    alone.outcome.flags = {flag};
    const auto found = of({alone, measured("ddp", 90e6)});
    EXPECT_THAT(found.flags.names(), ElementsAre(std::string(name_of(flag))));
    EXPECT_EQ(recommendation_json(found, kFiles)["trust_for_a_cluster"], false);
  }
  const std::vector cases{alone, measured("ddp", 90e6)};
  const auto local = recommend(cases, decide_verdict(cases), true, 1);
  EXPECT_THAT(local.flags.names(), Contains("one_host"));
}

TEST(Recommendation, NamesThePlanToApplyWhereTheFastestIsTooMuchForFrameworks) {
  CaseRecord both = measured("dear", 80e6, 0.002, {3});
  both.planned.plan.groups[0].collective = Collective::kReduceScatter;
  both.planned.plan.groups.push_back({0, 3, Collective::kAllGather, BeforeForward{}});
  EXPECT_FALSE(is_plain(both.planned.plan));
  const auto found = of({measured("wfbp", 100e6), both, measured("optimal", 85e6)}, 2);
  EXPECT_THAT(words_of(found),
              AllOf(HasSubstr("merge as dear: one bucket"), HasSubstr("the buckets of optimal)"),
                    HasSubstr("--strategy optimal --export horovod")));
  EXPECT_EQ(found.advised->choice.strategy, "optimal");
}

TEST(Recommendation, HasWhatTheAdviceSavesAgainstDdp) {
  CaseRecord same_as_single = failed("ddp");
  same_as_single.outcome.status = CaseStatus::kSkipped;
  std::vector cases{measured("wfbp", 200e6), measured("single", 100e6, 0.002, {3}), same_as_single};
  EXPECT_EQ(of(cases, 1).saved_against_baseline->part, 0);
  cases.push_back(measured("optimal", 90e6, 0.002, {1, 3}));
  const auto json = recommendation_json(of(cases, 3), kFiles);
  EXPECT_NEAR(json["saved_against_ddp"]["part"].get<double>(), 0.1, 0.001);
  EXPECT_NEAR(json["saved"]["part"].get<double>(), 0.55, 0.001);
}

TEST(Recommendation, AdvisesMoreTimeWhereABetterPlanWasNotReached) {
  CaseRecord unreached = failed("optimal");
  unreached.outcome.status = CaseStatus::kPartial;
  unreached.predicted.step_ns = 50e6;
  const auto found =
      of({measured("wfbp", 100e6), measured("ddp", 120e6, 0.002, {1, 3}), unreached});
  EXPECT_EQ(found.verdict, Verdict::kUnknown);
  EXPECT_EQ(found.advised->choice.strategy, "optimal");
  EXPECT_THAT(words_of(found), HasSubstr("the buckets of optimal, not proven"));
  EXPECT_EQ(recommendation_json(found, kFiles)["needs_more_time"], true);
  unreached.predicted.step_ns = 150e6;
  EXPECT_FALSE(of({measured("wfbp", 100e6), unreached}).missed);
}

TEST(Recommendation, NeedsFiveSamplesOfBothSides) {
  CaseRecord merged = measured("single", 50e6, 0.002, {3});
  merged.timed.summary->count = 5;
  EXPECT_EQ(of({measured("wfbp", 100e6), merged}).verdict, Verdict::kMerge);
  merged.timed.summary->count = 4;
  EXPECT_EQ(of({measured("wfbp", 100e6), merged}).verdict, Verdict::kUnknown);
}

TEST(Recommendation, IsTheSameAsJson) {
  const auto found = of({measured("wfbp", 100e6), measured("ddp", 92e6, 0.002, {1, 3})});
  const auto json = recommendation_json(found, kFiles);
  EXPECT_EQ(json["schema"], "mergewise/recommendation/1");
  EXPECT_EQ(json["verdict"], "merge");
  EXPECT_EQ(json["fastest"], "ddp");
  EXPECT_EQ(json["runner_up"], "wfbp");
  EXPECT_NEAR(json["saved"]["part"].get<double>(), 0.08, 0.001);
  EXPECT_EQ(json["plans"][0]["groups"], 2);
  EXPECT_EQ(json["trust_for_a_cluster"], true);
  const auto nothing = recommendation_json(of({}), kFiles);
  EXPECT_EQ(nothing["verdict"], "unknown");
  EXPECT_TRUE(nothing["saved"].is_null());
  EXPECT_TRUE(nothing["plan"].is_null());
}

// A start-up that only merging avoids, and four small tensors.
OneSet planned(Nanoseconds start_up, const std::vector<ChoiceConfig>& strategies) {
  Workload workload;
  workload.name = "four";
  workload.forward_ns = 1e6;
  for (const char* name : {"a", "b", "c", "d"}) {
    workload.tensors.push_back({name, "", {}, 400, 0, 1e6});
  }
  CollectiveCost cost;
  cost.back_to_back = CostModel(LinearCost{start_up, 0});
  return {config_with(strategies), {workload, {cost, {}, {}}}};
}

std::vector<std::string> names_of(const std::vector<PlannedStrategy>& strategies) {
  std::vector<std::string> names;
  for (const PlannedStrategy& strategy : strategies) names.push_back(strategy.strategy);
  return names;
}

TEST(KeepBest, KeepsTheBestDistinctPlansAndSendingAlone) {
  // single, ddp and mg_wfbp make one bucket; wfbp is the worst and stays.
  OneSet set = planned(3e6, {{"wfbp", {}}, {"single", {}}, {"ddp", {}}, {"optimal", {}}});
  keep_best(1, set.planned, true);
  EXPECT_THAT(names_of(set.planned.strategies), ElementsAre("wfbp", "single", "optimal"));
  EXPECT_EQ(set.planned.strategies.size() + set.planned.left_out.size(), 4U);
}

TEST(KeepBest, MeasuresThePlanOfRobustUnderItsName) {
  OneSet set = planned(3e6, {{"wfbp", {}}, {"single", {}}, {"optimal", {}}, {"robust", {}}});
  keep_best(1, set.planned, true);
  EXPECT_THAT(names_of(set.planned.strategies), ElementsAre("wfbp", "optimal", "robust"));
}

TEST(KeepBest, KeepsDdpHoweverSlow) {
  OneSet set = planned(3e6, {{"single", {}}, {"ddp", Options({{"cap_bytes", std::int64_t{1}}})}});
  keep_best(1, set.planned, true);
  EXPECT_THAT(names_of(set.planned.strategies), ElementsAre("single", "ddp"));
}

TEST(KeepBest, OfOnePlanTheSimplerStrategyCounts) {
  OneSet set = planned(3e6, {{"wfbp", {}}, {"single", {}}, {"ddp", {}}});
  keep_best(3, set.planned, true);
  EXPECT_THAT(names_of(set.planned.strategies), ElementsAre("wfbp", "single"));
  ASSERT_EQ(set.planned.left_out.size(), 1U);
  EXPECT_THAT(set.planned.left_out[0].reason,
              AllOf(HasSubstr("the same plan as single"), HasSubstr("predicted 8.0 ms")));
}

TEST(KeepBest, WhatIsLeftOutIsRecordedAsSkippedAndFailsNothing) {
  OneSet set = planned(
      3e6,
      {{"wfbp", {}}, {"single", {}}, {"xla", Options({{"threshold_count", std::int64_t{3}}})}});
  keep_best(1, set.planned, true);
  BenchmarkResult contest;
  contest.cases.resize(set.planned.strategies.size());
  for (BenchmarkCaseResult& measured : contest.cases) {
    measured.verified = true;
    measured.samples_ns.assign(20, 8e6);
    measured.stopped = "max";
  }
  const auto records = set.records().cases(contest);
  ASSERT_EQ(records.size(), 3U);
  EXPECT_EQ(records[2].outcome.status, CaseStatus::kSkipped);
  EXPECT_THAT(
      records[2].outcome.reason,
      AllOf(HasSubstr("not among the 1 with the best predictions"), HasSubstr("predicted ")));
  EXPECT_TRUE(records[2].predicted.step_ns.has_value());
  EXPECT_TRUE(records[2].timed.samples_ns.empty());
  EXPECT_EQ(exit_code_of(records), ExitCode::kOk);
  auto unfinished = records;
  unfinished[0].outcome.status = CaseStatus::kPartial;
  EXPECT_EQ(exit_code_of(unfinished), ExitCode::kRunFailed);
}

}  // namespace
}  // namespace mergewise
