// SPDX-License-Identifier: Apache-2.0
// Checks that ranks make the same decisions even if their clocks differ. The ranks are threads.
#include "bench/runtime/timing/lockstep.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/timing/plan_benchmark.hpp"
#include "bench/runtime/timing/search_evaluator.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"
#include "tests/unit/runtime/replay/fakes.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <cstddef>
#include <vector>

namespace mergewise {
namespace {

constexpr int kRanks = 3;

// Rank 0 has no budget and cuts blocks to two iterations; the others cut none and are long late.
BlockSchedule pace_of(int rank) {
  return rank == 0 ? BlockSchedule{5, 1, 0} : BlockSchedule{5 + rank, 0, 1};
}

// Two tensors on a rank whose collectives wait for nobody: ranks that differ are seen, not hung.
struct Rank {
  Rank() { communicator.gradients = as_floats(replayer.send_buffer()); }
  std::unique_ptr<Device> device = make_host_device();
  LoggingCompute compute{nullptr};
  EmulatedRanks communicator{2, nullptr, {2, 1}};
  Replayer replayer{*device, communicator, compute, {8, 4}, Buffers::kSlice, {}};
};

TEST(Lockstep, BlocksAreCutToTheLimitButNotBelowTwo) {
  const auto control = alone();
  const Lockstep ranks(*control, nullptr, {5, 4e6, 0}, {});
  EXPECT_EQ(ranks.block(), 5);
  EXPECT_EQ(ranks.block_of(1e5), 5);
  EXPECT_EQ(ranks.block_of(1e6), 4);
  EXPECT_EQ(ranks.block_of(1e6, 3e6), 3);
  EXPECT_EQ(ranks.block_of(1e9), 2);
  EXPECT_EQ(ranks.block_of(0), 5) << "not known yet";
  EXPECT_EQ(Lockstep(*control, nullptr, {1, 4e6, 0}, {}).block_of(1e9), 1);
}

TEST(Lockstep, ABenchmarkFollowsTheScheduleOfRank0) {
  run_ranks(kRanks, [](ControlPlane& control) {
    Rank rank;
    BenchmarkSettings settings;
    settings.schedule = pace_of(control.rank());
    settings.stopping = {1e-9, 4, 6};
    const BenchmarkResult result = benchmark_plans(
        control, &rank.replayer, {{"a", plan_from_ends("a", {1, 2}), 1}}, settings, {});
    EXPECT_EQ(result.compute_alone_ns.size(), 2U);
    EXPECT_EQ(result.order.size(), 3U) << "blocks of two";
    EXPECT_EQ(result.cases[0].stopped, "max");
  });
}

TEST(Lockstep, Rank0AloneHoldsTheTimelinesAndAllGetItsBreakdown) {
  std::vector<BenchmarkCaseResult> results(kRanks);
  run_ranks(kRanks, [&](ControlPlane& control) {
    Rank rank;
    BenchmarkSettings settings;
    settings.stopping = {1e-9, 4, 6};
    const bool takes_part = control.rank() < 2;
    results[control.rank()] = benchmark_plans(control, takes_part ? &rank.replayer : nullptr,
                                              {{"a", plan_from_ends("a", {1, 2}), 1}}, settings, {})
                                  .cases[0];
  });
  ASSERT_EQ(results[0].stamps.size(), 2U);
  EXPECT_EQ(results[0].spans.back().rank, 1);
  const Breakdown& expected = results[0].breakdown.value();
  EXPECT_GT(expected.iteration_ns, 0);
  for (int rank = 1; rank < kRanks; ++rank) {
    const BenchmarkCaseResult& result = results[rank];
    EXPECT_TRUE(result.stamps.empty() && result.spans.empty());
    EXPECT_EQ(result.samples_ns, results[0].samples_ns);

    EXPECT_EQ(result.breakdown.value().labels_ns, expected.labels_ns);
  }
}

TEST(Lockstep, AllLearnThatOneRankWantsToStop) {
  run_ranks(kRanks, [](ControlPlane& control) {
    Lockstep ranks(control, nullptr, pace_of(control.rank()), [&] { return control.rank() == 2; });
    EXPECT_EQ(ranks.combine(std::to_string(control.rank()), [](const auto& all) { return all[1]; }),
              "1");
    EXPECT_TRUE(ranks.interrupted());
    EXPECT_GT(ranks.remaining(), 0) << "only the other ranks are late";
  });
}

TEST(Lockstep, AllNameTheRankWithAnotherPlan) {
  run_ranks(kRanks, [](ControlPlane& control) {
    Lockstep ranks(control, nullptr, {}, {});
    const auto compare = [&] {
      ranks.compare_hashes({7, control.rank() == 2 ? 9U : 8U}, {"a", "b"});
    };
    EXPECT_THAT(compare, testing::ThrowsMessage<VerificationError>(
                             testing::HasSubstr("rank 2 has another plan for 'b'")));
  });
}

TEST(Lockstep, ARaceGoesByThePaceOfRank0) {
  run_ranks(kRanks, [](ControlPlane& control) {
    Rank rank;
    EvaluatorSettings settings;
    settings.schedule = pace_of(control.rank());
    settings.hash_of = [](const MergePlan&) { return std::uint64_t{1}; };
    settings.predict = [&](const MergePlan&) { return control.rank(); };
    SearchEvaluator evaluator(control, &rank.replayer, plan_from_ends("test", {2}), settings);
    EXPECT_TRUE(std::isfinite(evaluator.time(plan_from_ends("test", {1, 2}))));
    EXPECT_FALSE(evaluator.out_of_budget());
  });
}

}  // namespace
}  // namespace mergewise
