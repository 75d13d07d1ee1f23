// SPDX-License-Identifier: Apache-2.0
// Checks the ranking of seeded random clusters against the plans that its result stores.
#include "bench/strategies/registry.hpp"
#include "bench/tools/simulator/simulation.hpp"
#include "tests/contract/strategies/profiles.hpp"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <random>

namespace mergewise {
namespace {

constexpr std::uint64_t kClusters = 120;

Simulation random_ranking(std::uint64_t seed) {
  std::mt19937_64 engine(seed);
  std::uniform_real_distribution<double> unit(0, 1);
  SimulatedWorkload workload;
  workload.profile = test::network(6, seed);
  workload.profile.param_dtype = DType::kBfloat16;
  workload.profile.accumulation = seed % 4 == 0 ? 3 : 1;
  SimulatedNetwork network;
  network.cluster.name = "random";
  network.gbps = std::exp2(6 * unit(engine));
  network.cluster.network = {1e5 * unit(engine), 8 / network.gbps, 0};
  if (seed % 2 == 0) network.network_slowdown = 0.7 * unit(engine);
  Simulation simulation;
  simulation.name = "ranking";
  simulation.workloads = {workload};
  simulation.networks = {network};
  simulation.ranks = {2 << (seed % 3)};
  simulation.ranks_clusters = true;
  for (const char* id : {"ddp", "wfbp", "single", "tuned", "mg_wfbp", "optimal", "robust",
                         "priority", "deferred_gather"})
    simulation.strategies.push_back({id, {}});
  using Values = std::map<std::string, OptionValue>;
  const auto add = [&](const char* id, const Values& values) {
    simulation.strategies.push_back({id, Options(values)});
  };
  add("horovod", {{"cycle_ns", "tuned"}});
  add("dear", {{"cap_bytes", "tuned"}});
  add("megatron", {{"distributed_optimizer", "true"}, {"bucket_size", "tuned"}});
  add("fsdp", {{"unit_bytes", "tuned"}, {"param_dtype", "bf16"}});
  return simulation;
}

Profile unslowed(Profile profile) {
  profile.slowdown = profile.slowdown_ns_per_byte = profile.slowdown_ns_per_sharded_byte = 0;
  return profile;
}

double worse(const ChangePair& change) {
  return std::max(change.with_slowdown, change.without_slowdown);
}

TEST(ClusterRanking, ScoresEachRowByItsStoredPlanWhichIsTheSaferOfTwo) {
  int changed_plans = 0;
  for (std::uint64_t seed = 0; seed < kClusters; ++seed) {
    const Result result = simulate(random_ranking(seed), 1);
    const nlohmann::json stored = to_json(result).at("cases");
    const Profile& profile = result.profiles.at(result.cases.front().set.profile);
    const TimeModel slowed(profile);
    const TimeModel alone(unslowed(profile));
    const auto stored_plan = [&](std::size_t index) {
      return plan_from_json(stored.at(index).at("plan"), result.cases[index].choice.strategy);
    };
    const ClusterRanking& ranking = result.verdict.clusters.at(0);
    const MergePlan baseline = stored_plan(ranking.baselines.at(0));
    const auto score_of = [&](const MergePlan& plan) {
      return ChangePair{predict_iteration(slowed, plan) / predict_iteration(slowed, baseline) - 1,
                        predict_iteration(alone, plan) / predict_iteration(alone, baseline) - 1};
    };
    ASSERT_EQ(ranking.entries.size(), result.cases.size()) << seed;
    for (const ClusterEntry& entry : ranking.entries) {
      SCOPED_TRACE(entry.label + " on cluster " + std::to_string(seed));
      const CaseRecord& record = result.cases[entry.cases.at(0)];
      const ChangePair own = score_of(stored_plan(entry.cases.at(0)));
      EXPECT_NEAR(entry.score.with_slowdown, own.with_slowdown, 1e-9);
      EXPECT_NEAR(entry.score.without_slowdown, own.without_slowdown, 1e-9);
      const auto strategy = make_strategy(record.choice.strategy);
      // Given as an option, DDP's default cap would also cap its first bucket.
      const Options given = record.choice.strategy == "ddp" ? Options() : record.choice.options;
      const MergePlan for_slowed = strategy->plan(slowed, given);
      const MergePlan for_alone = strategy->plan(alone, given);
      EXPECT_NEAR(worse(own), std::min(worse(score_of(for_slowed)), worse(score_of(for_alone))),
                  1e-9);
      EXPECT_EQ(record.planned.tuned, record.planned.plan.tuned);
      if (record.planned.plan != for_slowed) ++changed_plans;
      if (entry.place == 1U) {
        EXPECT_LE(std::min(entry.score.with_slowdown, entry.score.without_slowdown), 0);
      }
    }
  }
  EXPECT_GT(changed_plans, 0);
}

}  // namespace
}  // namespace mergewise
