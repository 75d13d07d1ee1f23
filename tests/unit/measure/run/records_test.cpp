// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/records.hpp"

#include "bench/measure/run/result_writer.hpp"
#include "tests/support/one_set.hpp"
#include "tests/support/ranking_text.hpp"
#include "tests/temporary_directory.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

namespace mergewise {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

// Two tensors, two strategies, a = 1 ms a collective.
OneSet two_strategies(const std::function<void(RunConfig&)>& edit = [](RunConfig&) {}) {
  Workload workload;
  workload.name = "pair";
  workload.forward_ns = 1e6;
  workload.tensors = {{"a", "", {}, 400, 0, 1e6}, {"b", "", {}, 400, 0, 1e6}};
  CollectiveCost cost;
  cost.back_to_back = CostModel(LinearCost{1e6, 0});
  RunConfig config = config_with({{"wfbp", {}}, {"single", {}}});
  edit(config);
  return {config, {workload, {cost, {}, {}}}};
}

BenchmarkResult measured(const OneSet& set, Nanoseconds iteration, std::size_t samples = 20) {
  BenchmarkResult benchmark;
  benchmark.compute_alone_ns = {3e6, 3e6};
  for (std::size_t i = 0; i < set.planned.strategies.size(); ++i) {
    BenchmarkCaseResult outcome;
    outcome.verified = true;
    outcome.samples_ns.assign(samples, iteration);
    outcome.warmup_ns = {iteration};
    outcome.stopped = "max";
    Breakdown breakdown;
    breakdown.labels_ns = {{"compute", 3.5e6}};
    outcome.breakdown = breakdown;
    outcome.spans = {{0, Lane::kCompute, "forward", 0, 0, 1},
                     {1, Lane::kCompute, "forward", 0, 0, 1}};
    benchmark.cases.push_back(outcome);
  }
  return benchmark;
}

TEST(Records, APlanAndItsPredictionStandInTheRecord) {
  const OneSet set = two_strategies();
  const auto records = set.records().cases(measured(set, 4e6));
  ASSERT_EQ(records.size(), 2U);
  EXPECT_EQ(records[0].choice.strategy, "wfbp");
  EXPECT_EQ(records[0].planned.plan.ends(), (std::vector<std::size_t>{1, 2}));
  EXPECT_DOUBLE_EQ(*records[0].predicted.step_ns,
                   4e6);  // 3 ms of compute, then the second collective
  EXPECT_DOUBLE_EQ(*records[1].predicted.step_ns, 4e6);
  EXPECT_DOUBLE_EQ(*records[0].predicted.optimal_ns, 4e6);
  EXPECT_EQ(records[0].outcome.status, CaseStatus::kOk);
  EXPECT_DOUBLE_EQ(*records[0].compute_alone_ns, 3e6);
}

TEST(Records, AreWrittenOnceMoreBeforeAFailedDiskEndsTheRun) {
  const OneSet set = two_strategies([](RunConfig& config) { config.deadline_ns = 1; });
  const TemporaryDirectory directory;
  const std::filesystem::path out = directory.path() / "out";
  ResultWriter writer(out, {});
  writer.start_set(set.records());
  std::filesystem::remove_all(out);
  std::ofstream(out) << "a file in the directory's place";
  writer.finish_set(set.records(), {measured(set, 4e6)});
  EXPECT_THROW(writer.update_set(set.records(), measured(set, 4e6)), BackendError);

  std::filesystem::remove(out);
  std::filesystem::create_directory(out);
  BenchmarkResult not_yet_timed;
  not_yet_timed.cases.resize(2);
  EXPECT_NO_THROW(writer.update_set(set.records(), not_yet_timed));
  EXPECT_NO_THROW(writer.update_set(set.records(), measured(set, 4e6)));
  EXPECT_EQ(writer.last_error(), "");
}

TEST(Records, OfOlderResultsStillSayThatTheComputeIsFarBelowEagerPyTorch) {
  OneSet set = two_strategies();
  set.planned.costs.compute = GpuCompute{.precision = "bf16", .eager_ns = 4e6};
  EXPECT_EQ(warning_on(set.records().cases(measured(set, 4e6)), Warning::kFasterThanEager), "");
  set.planned.costs.compute->eager_ns = 9e6;
  auto older = set.records().cases(measured(set, 4e6));
  for (CaseRecord& record : older) record.outcome.flags.add(Flag::kFasterThanEager);
  EXPECT_THAT(warning_on(older, Warning::kFasterThanEager),
              HasSubstr("takes 3.0 ms here, but about 9.0 ms in eager PyTorch"));
}

TEST(Records, ARecordSaysWhetherItsStrategyMayBeatTheOptimum) {
  OneSet set = two_strategies();
  set.planned.strategies[0].within_optimal =
      false;  // as when `priority` returns the plan of `robust`
  for (Group& group : set.planned.strategies[1].planned.plan.groups)
    group.release = BeforeForward{};
  const auto records = set.records().cases(measured(set, 4e6));
  EXPECT_TRUE(records[0].predicted.within_optimal);
  EXPECT_FALSE(records[1].predicted.within_optimal);
}

TEST(Records, TaxShowsOnlyWithRealWork) {
  const OneSet set = two_strategies();
  EXPECT_FALSE(set.records().cases(measured(set, 4e6))[0].recorded.compute_slowdown_ns.has_value());
  const OneSet real =
      two_strategies([](RunConfig& config) { config.compute.mode = ComputeMode::kGemm; });
  EXPECT_DOUBLE_EQ(*real.records().cases(measured(real, 4e6))[0].recorded.compute_slowdown_ns,
                   0.5e6);
}

TEST(Records, AFailedVerificationHasItsReasonAndNoSummary) {
  const OneSet set = two_strategies();
  BenchmarkResult benchmark = measured(set, 4e6);
  benchmark.cases[1] = BenchmarkCaseResult{};
  benchmark.cases[1].failure = "element 3 is wrong";
  const auto record = set.records().cases(benchmark)[1];
  EXPECT_EQ(record.outcome.status, CaseStatus::kFailed);
  EXPECT_EQ(record.outcome.reason, "element 3 is wrong");
  EXPECT_FALSE(record.timed.summary.has_value());
}

TEST(Records, AnInterruptedContestIsPartialAndKeepsItsSamples) {
  const OneSet set = two_strategies();
  BenchmarkResult benchmark = measured(set, 4e6);
  benchmark.interrupted = true;
  const auto record = set.records().cases(benchmark)[0];
  EXPECT_EQ(record.outcome.status, CaseStatus::kPartial);
  EXPECT_EQ(record.timed.samples_ns.size(), 20U);
}

TEST(Records, AHostThatNeedsMostOfTheStepIsFlaggedWithARemedy) {
  const OneSet set = two_strategies();
  BenchmarkResult benchmark = measured(set, 4e6);
  benchmark.cases[0].enqueue_ns = 3.9e6;
  benchmark.cases[1].enqueue_ns = 2e6;
  const auto records = set.records().cases(benchmark);
  EXPECT_THAT(records[0].outcome.flags.names(), Contains("host_bound"));
  EXPECT_THAT(records[1].outcome.flags.names(), Not(Contains("host_bound")));
  EXPECT_THAT(warning_on(records, Warning::kHostBound), testing::HasSubstr("larger batch"));
}

TEST(Records, MachineBoundNeedsOverrunsThatCostFivePercentWhateverWasPredicted) {
  const OneSet set = two_strategies([](RunConfig& config) { config.link = {1000, 1}; });
  const auto flags = [&](Nanoseconds step, std::vector<Nanoseconds> overruns) {
    BenchmarkResult benchmark = measured(set, step);
    benchmark.cases[0].overruns_ns = std::move(overruns);
    return set.records().cases(benchmark)[0].outcome.flags.names();
  };
  EXPECT_THAT(flags(6e6, {0.29e6}), Not(Contains("machine_bound")));
  EXPECT_THAT(flags(4e6, {0.21e6}), Contains("machine_bound")) << "although 4 ms were predicted";
  EXPECT_THAT(flags(4e6, {0, 9e6, 0}), Not(Contains("machine_bound"))) << "the median is unharmed";
  EXPECT_THAT(flags(3.1e6, {1e6}), Not(Contains("machine_bound"))) << "compute hid them";
}

TEST(Records, FewSamplesAndADriftAreFlagged) {
  const OneSet set = two_strategies();
  BenchmarkResult benchmark = measured(set, 4e6, 9);
  double factor = 1;
  for (Nanoseconds& sample : benchmark.cases[0].samples_ns) sample *= factor += 0.01;
  const auto flags = set.records().cases(benchmark)[0].outcome.flags.names();
  EXPECT_THAT(flags, Contains("few_samples"));
  EXPECT_THAT(flags, Contains("drift"));
  EXPECT_THAT(set.records().cases(measured(set, 4e6))[0].outcome.flags.names(), testing::IsEmpty());
}

TEST(Records, TheResultKeepsRank0sSpansAndTheTraceAllRanks) {
  const OneSet set = two_strategies();
  const BenchmarkResult benchmark = measured(set, 4e6);
  EXPECT_EQ(set.records().cases(benchmark)[0].recorded.spans.size(), 1U);
  ASSERT_EQ(set.records().traces(benchmark).size(), 2U);
  EXPECT_EQ(set.records().traces(benchmark)[0].spans.size(), 2U);
}

TEST(Records, AStalledWriteSuspendsSavingForHalfAMinuteAtMost) {
  EXPECT_EQ(pause_after_write(100'000'000, 20), 1'900'000'000);
  EXPECT_EQ(pause_after_write(40'000'000'000, 20), 30'000'000'000);
}

TEST(Records, OneRankPredictsWithoutCommunication) {
  Workload workload;
  workload.forward_ns = 1e6;
  workload.tensors = {{"a", "", {}, 400, 0, 1e6}};
  const OneSet set(config_with({{"single", {}}}, 1), {workload, {}});
  EXPECT_DOUBLE_EQ(set.planned.strategies[0].planned.timeline.iteration_ns, 2e6);
}

TEST(Ranking, FastestFirstAndCasesWithoutTimingLastWithTheirReason) {
  const OneSet set = two_strategies();
  BenchmarkResult benchmark = measured(set, 4e6);
  benchmark.cases[0] = BenchmarkCaseResult{};
  benchmark.cases[0].failure = "element 3 is wrong";
  const std::string text = ranking(set.records().cases(benchmark));
  EXPECT_LT(text.find("single"), text.find("wfbp"));
  EXPECT_THAT(text, HasSubstr("failed: element 3 is wrong"));
  EXPECT_THAT(text, HasSubstr("4.0 [4.0, 4.0]"));
}

}  // namespace
}  // namespace mergewise
