// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/simulation.hpp"

#include "bench/core/error.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/simulator/terminal/simulation_ranking.hpp"
#include "bench/tools/simulator/terminal/simulation_summary.hpp"
#include "bench/verdict/decide.hpp"
#include "tests/temporary_directory.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <filesystem>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

SimulatedWorkload workload(std::size_t tensors = 3) {
  SimulatedWorkload workload;
  workload.profile.name = "small";
  workload.profile.forward_ns = 1000;
  for (std::size_t i = 0; i < tensors; ++i) {
    workload.profile.tensors.push_back(
        {"t" + std::to_string(i), 4000, 500, std::nullopt, "layer" + std::to_string(i), {}});
  }
  workload.batch = 8;
  workload.accelerator = "v100";
  return workload;
}

// One GPU a node: 100 ns a message, 8 Gbit/s.
Cluster links(std::string name = "links") {
  Cluster cluster;
  cluster.name = std::move(name);
  cluster.network = {100, 1, 0};
  return cluster;
}

Cluster lines() {
  Cluster cluster;
  cluster.name = "lines";
  cluster.all_reduce = {{4, LinearCost{1000, 0.5}}};
  return cluster;
}

Simulation simulation(std::vector<std::string> strategies = {"wfbp", "single", "optimal"}) {
  Simulation simulation;
  simulation.name = "demo";
  *simulation.config = {{"name", "demo"}};
  simulation.workloads = {workload()};
  simulation.networks = {{links(), 8}};
  simulation.ranks = {2, 4};
  for (const std::string& strategy : strategies) simulation.strategies.push_back({strategy, {}});
  return simulation;
}

// 70 bandwidths more: beyond what is kept in full.
Simulation large() {
  Simulation large = simulation();
  for (int i = 1; i <= 90; ++i) {
    large.networks.push_back({with_bandwidth(links(), i + 0.5), i + 0.5});
  }
  return large;
}

TEST(Simulation, TimesAreThoseOfTheTimeModelOnTheClustersCosts) {
  const Result result = simulate(simulation(), 1);
  ASSERT_THAT(result.cases, SizeIs(6));
  Profile profile = workload().profile;
  profile.all_reduce = costs_of(links(), 4).all_reduce;
  profile.bucket_overhead_ns = 75e3;
  const TimeModel model(profile);
  const CaseRecord& single = result.cases[4];
  EXPECT_EQ(single.choice.strategy, "single");
  EXPECT_EQ(single.job.ranks, 4);
  EXPECT_EQ(single.predicted.step_ns,
            predict_iteration(model, make_strategy("single")->plan(model, {})));
  EXPECT_EQ(single.predicted.optimal_ns, result.cases[5].predicted.step_ns);
}

TEST(Simulation, ACaseSaysWhatWasSimulatedAndThatNothingRan) {
  const Result result = simulate(simulation(), 1);
  EXPECT_TRUE(result.simulated);
  EXPECT_TRUE(result.complete);
  EXPECT_EQ(result.started, "");
  EXPECT_EQ((*result.config)["name"], "demo");
  const CaseRecord& record = result.cases[0];
  EXPECT_EQ(record.job.model, "small");
  EXPECT_EQ(record.job.batch, 8);
  EXPECT_EQ(record.job.accelerator, "v100");
  EXPECT_EQ(record.job.cluster, "links");
  EXPECT_EQ(record.job.gbps, 8);
  EXPECT_EQ(record.outcome.status, CaseStatus::kOk);
  EXPECT_FALSE(record.timed.verified);
  EXPECT_THAT(record.timed.samples_ns, IsEmpty());
  EXPECT_EQ(record.compute_alone_ns, 1000 + 3 * 500);
  EXPECT_THAT(simulated_ranking(result), HasSubstr("Simulated"));
}

TEST(Simulation, ACaseSaysWhetherItsStrategyMayBeatTheOptimum) {
  const Result result = simulate(simulation({"wfbp", "bytescheduler"}), 1);
  EXPECT_TRUE(result.cases[0].predicted.within_optimal);
  EXPECT_FALSE(result.cases[1].predicted.within_optimal);
}

TEST(Simulation, TheStrategiesAreInnermostThenRanksNetworksCompressorsWorkloads) {
  Simulation several = simulation({"wfbp", "single"});
  several.networks.push_back({links("more"), 8});
  std::vector<std::string> order;
  for (const CaseRecord& record : simulate(several, 2).cases) {
    order.push_back(record.job.cluster + " " + std::to_string(record.job.ranks) + " " +
                    record.choice.strategy);
  }
  EXPECT_THAT(order, ElementsAre("links 2 wfbp", "links 2 single", "links 4 wfbp", "links 4 single",
                                 "more 2 wfbp", "more 2 single", "more 4 wfbp", "more 4 single"));
}

TEST(Simulation, IsTheSameForAnyNumberOfThreads) {
  const std::string alone = to_json(simulate(large(), 1)).dump();
  EXPECT_EQ(to_json(simulate(large(), 4)).dump(), alone);
  EXPECT_EQ(to_json(simulate(large(), 1)).dump(), alone);
}

TEST(Simulation, SaysNothingOfTheMachine) {
  const nlohmann::json environment = *simulate(simulation(), 1).environment;
  EXPECT_TRUE(environment.contains("mergewise"));
  EXPECT_EQ(environment.size(), 1U);
}

TEST(Simulation, FewCasesKeepPlanSpansAndTheProfileTheyWerePlannedFrom) {
  const Result result = simulate(simulation(), 1);
  EXPECT_THAT(result.profiles, SizeIs(2));  // one for each number of ranks
  for (const CaseRecord& record : result.cases) {
    ASSERT_TRUE(result.profiles.contains(record.set.profile));
    EXPECT_EQ(result.profiles.at(record.set.profile).ranks, record.job.ranks);
    EXPECT_TRUE(result.profiles.at(record.set.profile).all_reduce.has_value());
    EXPECT_THAT(record.planned.plan.groups, Not(IsEmpty()));
    EXPECT_THAT(record.predicted.spans, Not(IsEmpty()));
    EXPECT_THAT(record.planned.hash, SizeIs(16));
  }
}

TEST(Simulation, ManyCasesKeepTheTimesAlone) {
  const Result result = simulate(large(), 2);
  ASSERT_GT(result.cases.size(), kMaxFullCases);
  EXPECT_THAT(result.profiles, SizeIs(1));
  for (const CaseRecord& record : result.cases) {
    EXPECT_THAT(record.planned.plan.groups, IsEmpty());
    EXPECT_THAT(record.predicted.spans, IsEmpty());
    EXPECT_TRUE(record.predicted.step_ns.has_value());
  }
  const nlohmann::json json = to_json(result)["cases"][0];
  EXPECT_TRUE(json["plan"].is_null());
  EXPECT_EQ(json["workload"]["forward_ns"], 1000);
  EXPECT_EQ(json["workload"]["bytes"], 12000);
  // The times are those of the full result.
  EXPECT_EQ(result.cases[0].predicted.step_ns,
            simulate(simulation(), 1).cases[0].predicted.step_ns);
}

TEST(Simulation, FewCasesOfVeryManyTensorsKeepTheTimesAlone) {
  Simulation few = simulation({"single", "wfbp"});
  few.workloads = {workload(kMaxFullTensors / 4)};
  for (const CaseRecord& record : simulate(few, 2).cases) {
    EXPECT_THAT(record.planned.plan.groups, Not(IsEmpty()));
  }
  few.workloads = {workload(kMaxFullTensors / 4 + 1)};
  const Result result = simulate(few, 2);
  EXPECT_THAT(result.profiles, SizeIs(1));
  for (const CaseRecord& record : result.cases) {
    EXPECT_THAT(record.planned.plan.groups, IsEmpty());
    EXPECT_THAT(record.predicted.spans, IsEmpty());
    EXPECT_TRUE(record.predicted.step_ns.has_value());
  }
}

TEST(Simulation, WhatANetworkHasNoCostsForIsSkippedWithTheReason) {
  Simulation published = simulation({"wfbp", "optimal"});
  published.networks = {{lines(), 0}};
  const Result result = simulate(published, 1);
  EXPECT_EQ(result.cases[0].outcome.status, CaseStatus::kSkipped);
  EXPECT_THAT(result.cases[0].outcome.reason, HasSubstr("no published costs between 2 GPUs"));
  EXPECT_FALSE(result.cases[0].predicted.step_ns.has_value());
  EXPECT_EQ(result.cases[2].outcome.status, CaseStatus::kOk);
  EXPECT_EQ(result.cases[2].job.gbps, 0);
  EXPECT_THAT(simulated_ranking(result), ::testing::ContainsRegex("skipped:[ \n]+cluster 'lines'"));
}

TEST(Simulation, WhatAStrategyCannotDoIsSkippedWithTheReason) {
  Simulation compressed = simulation({"wfbp", "optimal", "dear"});
  compressed.networks = {{lines(), 0}};
  compressed.ranks = {4};
  const Result dense = simulate(compressed, 1);
  EXPECT_EQ(dense.cases[0].outcome.status, CaseStatus::kOk);
  EXPECT_EQ(dense.cases[2].outcome.status, CaseStatus::kSkipped);
  EXPECT_THAT(
      dense.cases[2].outcome.reason,
      HasSubstr("cluster 'lines' has no published cost of 'reduce_scatter' between 4 GPUs"));
  EXPECT_THAT(dense.cases[2].outcome.reason, HasSubstr("add `reduce_scatter: [{ranks: 4,"));

  compressed.compressors = {{"topk", {}}};
  compressed.workloads[0].profile.compressors["topk"] = {LinearCost{10, 0.1}, LinearCost{5, 0.1}};
  const Result sparse = simulate(compressed, 1);
  EXPECT_THAT(sparse.cases,
              Each(Field(&CaseRecord::outcome, Field(&CaseOutcome::status, CaseStatus::kSkipped))));
  EXPECT_THAT(sparse.cases[0].outcome.reason, HasSubstr("all_gather"));
  EXPECT_THAT(sparse.cases[1].outcome.reason, HasSubstr("all_gather"));
}

TEST(Simulation, TheOptimumIsNotSearchedForWhereItIsTooExpensive) {
  Simulation huge = simulation({"wfbp", "optimal"});
  huge.workloads = {workload(5001)};
  huge.ranks = {6};  // no power of two: the best of two algorithms, no line
  const Result result = simulate(huge, 1);
  EXPECT_EQ(result.cases[0].outcome.status, CaseStatus::kOk);
  EXPECT_FALSE(result.cases[0].predicted.optimal_ns.has_value());
  EXPECT_EQ(result.cases[1].outcome.status, CaseStatus::kSkipped);
  EXPECT_THAT(result.cases[1].outcome.reason, HasSubstr("5,000 tensors"));
}

TEST(Simulation, CompressorsAreToldApartByTheirOptions) {
  Simulation sparse = simulation({"wfbp"});
  sparse.ranks = {4};
  sparse.compressors = {{"topk", {}}, {"topk", Options({{"density", 0.5}})}};
  sparse.workloads[0].profile.compressors["topk"] = {LinearCost{10, 0.1}, LinearCost{5, 0.1}};
  const Result result = simulate(sparse, 1);
  EXPECT_EQ(result.cases[0].set.compressor, "topk");
  EXPECT_EQ(result.cases[1].set.compressor, "topk density=0.5");
  EXPECT_EQ(result.profiles.at(result.cases[1].set.profile).density, 0.5);
  EXPECT_LT(*result.cases[0].predicted.step_ns, *result.cases[1].predicted.step_ns);
}

TEST(Simulation, WithoutNetworksAProfilesOwnCostsCount) {
  Simulation own = simulation({"single"});
  own.networks.clear();
  own.ranks.clear();
  own.workloads[0].profile.ranks = 16;
  own.workloads[0].profile.all_reduce.emplace();
  own.workloads[0].profile.all_reduce->isolated = LinearCost{1e6, 0};
  const Result result = simulate(own, 1);
  ASSERT_THAT(result.cases, SizeIs(1));
  EXPECT_EQ(result.cases[0].job.ranks, 16);
  EXPECT_EQ(result.cases[0].job.cluster, "");
  EXPECT_EQ(result.cases[0].predicted.step_ns, 1000 + 3 * 500 + 1e6);
}

TEST(Simulation, MicroBatchesComputeWithoutCommunication) {
  Simulation accumulating = simulation({"single"});
  const Nanoseconds once = *simulate(accumulating, 1).cases[0].predicted.step_ns;
  accumulating.workloads[0].profile.accumulation = 3;
  const CaseRecord thrice = simulate(accumulating, 1).cases[0];
  EXPECT_EQ(thrice.compute_alone_ns, 3 * 2500);
  EXPECT_DOUBLE_EQ(*thrice.predicted.step_ns, once + 2 * 2500);
}

TEST(Simulation, AWorkloadThatCannotBePlannedIsAnError) {
  Simulation wrong = large();
  wrong.workloads.push_back(workload());
  wrong.workloads[1].profile.name = "wrong";
  wrong.workloads[1].profile.tensors[0].forward_ns = 2000;  // more than the whole pass
  for (const int threads : {1, 4}) {
    try {
      (void)simulate(wrong, threads);
      FAIL();
    } catch (const InputError& error) {
      EXPECT_THAT(error.what(), HasSubstr("'wrong'"));
    }
  }
}

std::string summary_of_simulation(std::vector<CaseRecord> cases) {
  Result result;
  result.cases = std::move(cases);
  result.verdict = decide_verdict(StepEvidence(result.cases, true));
  return simulated_summary(result);
}

TEST(SimulationTables, TheSummaryCountsWhoIsFastestAndWhereMergingLoses) {
  const std::string text = simulated_summary(simulate(large(), 1));
  EXPECT_THAT(text, HasSubstr("nothing was run"));
  EXPECT_THAT(text, HasSubstr("546 cases, 3 strategies on 182 combinations"));
  EXPECT_THAT(text, ::testing::ContainsRegex("optimal +182 of 182 +\\+0.0 % +\\+0.0 % +0 of 182"));
}

TEST(SimulationTables, AWorkloadsRowIsLeftOutWhereItWouldRepeatItsOnlyCombination) {
  std::vector<CaseRecord> cases = simulate(simulation({"wfbp", "single", "ddp"}), 1).cases;
  ASSERT_GT(cases.size(), 3U);
  EXPECT_THAT(summary_of_simulation(cases), HasSubstr("What bucketing gains"));
  cases.resize(3);
  EXPECT_THAT(summary_of_simulation(cases),
              AllOf(Not(HasSubstr("What bucketing gains")), HasSubstr("against DDP's default")));
  cases.resize(2);
  EXPECT_THAT(summary_of_simulation(cases), HasSubstr("What bucketing gains"));
}

TEST(SimulationTables, SkippedCasesShareTheirAdvice) {
  std::vector<CaseRecord> cases =
      simulate(simulation({"wfbp", "single", "ddp", "tuned", "xla"}), 1).cases;
  cases.resize(5);
  for (std::size_t i = 1; i < cases.size(); ++i) {
    cases[i].predicted.step_ns.reset();
    cases[i].outcome.status = CaseStatus::kSkipped;
    if (i < 4)
      cases[i].outcome.obstacle = {"", cases[i].choice.strategy + " cannot",
                                   "choose another strategy of the list"};
    cases[i].outcome.reason =
        cases[i].outcome.obstacle.value_or(Obstacle{"", "xla has no advice"}).text();
  }
  EXPECT_THAT(summary_of_simulation(cases),
              ::testing::EndsWith("Skipped 1 case: ddp cannot: [1]\n"
                                  "Skipped 1 case: single cannot: [1]\n"
                                  "Skipped 1 case: tuned cannot: [1]\n"
                                  "Skipped 1 case: xla has no advice\n"
                                  "[1] choose another strategy of the list\n"));
}

TEST(SimulationTables, TimesThatDifferByLessThanOnePerCentAreEqualAsInReports) {
  std::vector<CaseRecord> cases = simulate(simulation({"wfbp", "single", "xla"}), 1).cases;
  cases.resize(3);
  const std::vector<Nanoseconds> times{1009e6, 1000e6, 1011e6};
  for (std::size_t i = 0; i < times.size(); ++i) cases[i].predicted.step_ns = times[i];
  const std::string text = summary_of_simulation(cases);
  EXPECT_THAT(text, HasSubstr("differ by less than 1 % count as equal"));
  EXPECT_THAT(text, ::testing::ContainsRegex("wfbp +1 of 1 +\\+0.9 %"));
  EXPECT_THAT(text, ::testing::ContainsRegex("single +1 of 1 +\\+0.0 %"));
  EXPECT_THAT(text, ::testing::ContainsRegex("xla +0 of 1 +\\+1.1 % +\\+1.1 % +0 of 1 +1 of 1"));
}

}  // namespace
}  // namespace mergewise
