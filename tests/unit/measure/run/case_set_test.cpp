// SPDX-License-Identifier: Apache-2.0
// Tests which sets a run lists, with and without resuming, and how their cases are planned.
#include "bench/measure/run/case_set.hpp"

#include "tests/support/one_set.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise {
namespace {

using ::testing::ElementsAre;

LoadedWorkload job(const std::string& name, std::optional<RatioFit> ratio = {}) {
  LoadedWorkload loaded;
  loaded.workload.name = name;
  loaded.workload.tensors = {{"a", "", {}, 400, 0, 50}, {"b", "", {}, 40, 0, 60}};
  loaded.costs.all_reduce = CollectiveCost{LinearCost{10, 1}, {}, {}};
  loaded.ratio = std::move(ratio);
  return loaded;
}

std::vector<std::string> titles_of(const std::vector<CaseSet>& sets) {
  std::vector<std::string> titles;
  for (const CaseSet& set : sets) titles.push_back(set.title_with_ranks());
  return titles;
}

TEST(ListSets, GoesByRanksThenWorkloadsThenCompressors) {
  RunConfig config = config_with({{"ddp", {}}});
  config.ranks = {4, 2};
  config.compressors = {{"none", {}}, {"fp16", {}}};
  const auto titles = titles_of(list_sets({config, {job("a"), job("b")}}));
  EXPECT_THAT(titles, ElementsAre("a, 4 ranks", "a with fp16, 4 ranks", "b, 4 ranks",
                                  "b with fp16, 4 ranks", "a, 2 ranks", "a with fp16, 2 ranks",
                                  "b, 2 ranks", "b with fp16, 2 ranks"));
}

TEST(ListSets, AResumedRunLeavesOutWhatItHasRecordsOf) {
  const RunConfig config = config_with({{"ddp", {}}});
  const RunSettings settings{config, {job("a", RatioFit{1}), job("a", RatioFit{2}), job("b")}};
  const OneSet first(config, settings.workloads[0]);
  BenchmarkResult benchmark;
  benchmark.cases.resize(1);
  EXPECT_THAT(titles_of(list_sets(settings, sets_of(first.records().cases(benchmark)))),
              ElementsAre("a, comm_ratio 2, 2 ranks", "b, 2 ranks"));
}

TEST(ListSets, AResumedRunKnowsAJobWhoseBatchItChose) {
  const RunSettings settings{config_with({{"ddp", {}}}), {job("a", RatioFit{1, true})}};
  CaseRecord record;
  record.job.model = "a";
  record.job.batch = 96;
  record.job.ranks = 2;
  record.set.compressor = "none";
  record.job.ratio_fit = RatioFit{1, true};
  EXPECT_TRUE(list_sets(settings, sets_of({record})).empty());
  record.job.ranks = 4;
  EXPECT_EQ(list_sets(settings, sets_of({record})).size(), 1U);
}

TEST(PlanCases, OnlyStrategiesThatSearchAskTheRanks) {
  Planners planners;
  planners.search = [](const Strategy& strategy, const TimeModel&, PlannedStrategy& own) {
    own.cut_short = true;
    return plan_from_ends(strategy.id(), {1, 2});
  };
  const OneSet set(config_with({{"single", {}}, {"mergecomp", {}}}), job("a"), planners);
  EXPECT_FALSE(set.planned.strategies[0].cut_short);
  EXPECT_TRUE(set.planned.strategies[1].cut_short);
  EXPECT_THAT(set.planned.strategies[1].planned.plan.ends(), ElementsAre(1, 2));
  EXPECT_GT(set.planned.strategies[1].planned.timeline.iteration_ns, 0);
}

TEST(PlanCases, ASkippedJobStartsNoCommandAndGivesEveryCaseItsReason) {
  LoadedWorkload skipped = job("a", RatioFit{.requested = 9, .skipped = "out of reach"});
  skipped.commands = {{"mine", "false"}};
  const OneSet set(config_with({{"ddp", {}}}), skipped);
  EXPECT_TRUE(set.planned.strategies.empty());
  const auto reason = ::testing::Field(&SkippedStrategy::reason, "out of reach");
  EXPECT_THAT(set.planned.left_out, ElementsAre(reason, reason));
}

}  // namespace
}  // namespace mergewise
