// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/plan_sensitivity.hpp"
#include "bench/measure/run/records.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/result/result_keys.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/advice/result_advice.hpp"
#include "tests/support/one_set.hpp"
#include "tests/support/ranking_text.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

// The interval of the median reaches `spread` milliseconds to each side.
CaseRecord judged_case(const char* strategy, std::size_t first_end, double ms, double spread) {
  CaseRecord record;
  record.job.model = "tiny";
  record.choice.strategy = strategy;
  record.choice.options = make_strategy(strategy)->recorded({});
  record.outcome.status = CaseStatus::kOk;
  record.planned.plan = plan_from_ends(strategy, {first_end, 9});
  record.timed.summary.emplace().count = 50;
  record.timed.summary->median = ms * 1e6;
  record.timed.summary->interval = {(ms - spread) * 1e6, (ms + spread) * 1e6, 0.95};
  return record;
}

nlohmann::json document_with(std::vector<CaseRecord> cases) {
  Result result;
  result.cases = std::move(cases);
  result.verdict = decide_verdict(result.cases);
  return to_json(result);
}

// The sizes are such that the case of `ddp` has DDP's default buckets.
SettingAdvice advice_with(std::vector<CaseRecord> cases) {
  Result result;
  auto& tensors = result.profiles[""].tensors;
  tensors.resize(9);
  for (ProfileTensor& tensor : tensors) tensor.bytes = 4;
  for (CaseRecord& record : cases) {
    record.job.ranks = 2;
    if (record.choice.strategy == "ddp") tensors[record.planned.plan.ends()[0] - 1].bytes = 1 << 20;
  }
  result.cases = std::move(cases);
  return advise_on(result).at(0);
}

TEST(Verdicts, TheFileAndTheTerminalHaveTheSameGainWhereTheIntervalsOverlap) {
  const std::vector cases{judged_case("optimal", 1, 95, 3), judged_case("ddp", 2, 100, 3)};
  const auto document = document_with(cases);
  ASSERT_EQ(document["comparisons"].size(), 1U);
  EXPECT_EQ(document["comparisons"][0]["cases"], nlohmann::json({1}));
  EXPECT_EQ(document["comparisons"][0]["verdict"], "slower");
  EXPECT_EQ(document["trust"]["level"], "trusted");
  EXPECT_TRUE(document["low_power"].is_null());
  EXPECT_THAT(advice_with(cases).headline, testing::HasSubstr(" saves 5.0 % of the step (0."));
}

TEST(Verdicts, DistrustIsStoredForEachCaseAndForTheRun) {
  std::vector cases{judged_case("ddp", 1, 100, 1), judged_case("wfbp", 2, 200, 1)};
  cases[0].outcome.flags = {Flag::kOversubscribed};
  cases[1].outcome.flags = {Flag::kLinkEmulated, Flag::kMachineBound};
  const auto document = document_with(cases);
  EXPECT_EQ(document["cases"][0]["trust"]["level"], "trusted");
  EXPECT_EQ(document["cases"][1]["trust"]["causes"], nlohmann::json({"machine_bound"}));
  EXPECT_EQ(document["trust"]["level"], "distrusted");
  EXPECT_THAT(warning_on(cases, Warning::kDistrusted),
              testing::HasSubstr(document["trust"]["remedy"].get<std::string>()));
  EXPECT_THAT(advice_with(cases).action,
              testing::HasSubstr("default: no other buckets are measurably faster."));
}

TEST(Verdicts, LowPowerIsTheFirstLine) {
  const std::vector cases{judged_case("ddp", 1, 100, 10), judged_case("optimal", 2, 95, 10)};
  const std::string said = document_with(cases)["low_power"];
  EXPECT_THAT(said, testing::StartsWith("Too noisy to rank 1 of 1 pair of plans: the time of "
                                        "optimal against ddp may be anything from -1"));
  EXPECT_THAT(summary_of_run(cases), testing::EndsWith(said + "\n\n"));
  EXPECT_THAT(advice_with(cases).headline, testing::HasSubstr("noise could hide a gain"));
}

TEST(Verdicts, APlanIsFasterOnlyIfAllItsCasesAre) {
  const auto found =
      compare_plans(std::vector{judged_case("single", 1, 80, 1), judged_case("ddp", 2, 100, 1),
                                judged_case("optimal", 1, 101, 1)});
  ASSERT_EQ(found.size(), 1U);
  EXPECT_THAT(found[0].against, testing::ElementsAre(0, 2));
  EXPECT_EQ(found[0].ordering, Ordering::kInconclusive);
}

TEST(Verdicts, CompareCompressorsButNeitherSettingsNorUntimedCases) {
  std::vector cases(5, judged_case("ddp", 1, 100, 1));
  cases[1] = judged_case("ddp", 1, 50, 1);
  cases[1].set.compressor = "topk";
  cases[2].job.ranks = 8;
  cases[3].outcome.status = CaseStatus::kFailed;
  cases[4].outcome.flags = {Flag::kSharedGpu};
  const auto found = compare_plans(cases);
  ASSERT_EQ(found.size(), 1U);
  EXPECT_THAT(found[0].against, testing::ElementsAre(0));
  EXPECT_THAT(advice_with(cases).table.rows.at(1).cells,
              testing::ElementsAre("topk", "50.0 ms", "", "-50.0 %", "lossy"));
}

TEST(Verdicts, AreTheSameForCasesThatWereReadBack) {
  std::vector cases{judged_case("ddp", 1, 100, 1), judged_case("horovod", 1, 120, 1)};
  cases[1].planned.plan.groups[1].release = NotBefore{5};
  const auto document = document_with(cases);
  ASSERT_EQ(document["comparisons"].size(), 1U);
  EXPECT_EQ(document_with(decode_result(document).cases)["comparisons"], document["comparisons"]);
}

// Eight tensors become ready 4 ms apart, so MG-WFBP merges all of them if the latency is above 4
// ms.
std::vector<CaseRecord> calibrated_at(double latency_ms, double spread_ms,
                                      std::optional<RunConfig::Link> link = {}) {
  constexpr double kNsPerByte = 2;
  Workload workload;
  for (int i = 0; i < 8; ++i)
    workload.tensors.push_back({std::to_string(i), "", {}, 1 << 20, 0, 4e6});
  Calibration calibration;
  calibration.collective = "all_reduce";
  calibration.variant = "back_to_back";
  for (const Bytes bytes : {1 << 10, 1 << 20, 1 << 23}) {
    const double ns = latency_ms * 1e6 + kNsPerByte * static_cast<double>(bytes);
    calibration.points.push_back({bytes, ns, ns - spread_ms * 1e6, ns + spread_ms * 1e6, 5});
  }
  CollectiveCost cost;
  cost.back_to_back = CostModel(LinearCost{latency_ms * 1e6, kNsPerByte});
  RunConfig config = config_with({{"mg_wfbp", {}}, {"ddp", {}}});
  config.link = link;
  OneSet set(config, {workload, {cost, {}, {}}});
  set.planned.costs.calibrations = {calibration};
  find_other_plans(set.planned);
  BenchmarkResult benchmark;
  benchmark.cases.resize(2);
  for (BenchmarkCaseResult& outcome : benchmark.cases) outcome.samples_ns.assign(10, 50e6);
  return set.records().cases(benchmark);
}

TEST(OtherPlan, IsReportedWithBothPredictionsWhereTheIntervalHoldsAThreshold) {
  const auto records = calibrated_at(4.2, 0.5);
  ASSERT_TRUE(records[0].planned.other_plan);
  EXPECT_EQ(records[0].planned.other_plan->costs, "low");
  EXPECT_THAT(records[0].outcome.flags.names(), testing::Contains("plan_sensitive"));
  EXPECT_FALSE(records[1].planned.other_plan);
  EXPECT_THAT(ranking(records),
              testing::ContainsRegex("could change 1 plan .* by up to -[0-9.]+ % .mg_wfbp on"));
  EXPECT_NEAR(records[0].predicted.step_ns.value(), 53e6, 0.05e6);
  EXPECT_NEAR(records[0].planned.other_plan->predicted_ns, 45e6, 5e6);
  const auto written = document_with(records);
  EXPECT_EQ(decode_result(written).cases[0].planned.other_plan->predicted_ns,
            records[0].planned.other_plan->predicted_ns);
}

TEST(OtherPlan, IsAbsentForSureCosts) {
  EXPECT_FALSE(calibrated_at(4.2, 0.1)[0].planned.other_plan);
  EXPECT_FALSE(calibrated_at(4.2, 0.1, RunConfig::Link{3000, 4})[0].planned.other_plan);
}

}  // namespace
}  // namespace mergewise
