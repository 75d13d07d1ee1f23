// SPDX-License-Identifier: Apache-2.0
// Tests the costs of the all-to-all and of the hierarchical exchange against sums done by hand.
#include "bench/cost/two_rounds.hpp"

#include "bench/core/error.hpp"

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

constexpr Bytes kBucket = Bytes{1} << 22;  // 8192 blocks of fp32 elements

Cluster nodes_of_four() {
  Cluster cluster;
  cluster.gpus_per_node = 4;
  cluster.network = {1000, 1, 0};
  cluster.node = {10, 0.01, 0};
  return cluster;
}

Profile quantizing(const std::string& topology) {
  Profile profile;
  profile.tensors.emplace_back().name = "weight";
  set_compressor(profile, "int8", Options({{"topology", topology}}));
  profile.compressors["int8"] = {LinearCost{5, 0.001}, LinearCost{7, 0}, LinearCost{3, 0.002}};
  return profile;
}

CompressorCost placed(const std::string& topology, const Cluster& cluster, int ranks) {
  Profile profile = quantizing(topology);
  place_on_cluster(profile, cluster, ranks);
  return profile.compressors.at("int8");
}

Nanoseconds all_to_all_time(const Cluster& cluster, int ranks, Bytes bytes) {
  return costs_of(cluster, ranks).all_to_all.value().planning()(bytes);
}

TEST(TwoRounds, AShareHasWholeBlocksAndIsPadded) {
  const WireFormat int8(compressor_spec("int8"), 4);
  const WireFormat int4(compressor_spec("int4"), 4);
  EXPECT_EQ(share_bytes(int8, int8.wire_bytes(0, 0), 4), 0);
  EXPECT_EQ(share_bytes(int8, int8.wire_bytes(4, 1), 4), 144);
  EXPECT_EQ(share_bytes(int8, int8.wire_bytes(kBucket, 1), 8), 1024 * 130);
  EXPECT_EQ(share_bytes(int4, int4.wire_bytes(kBucket + 4, 1), 8), 1025 * 66 + 14);
}

TEST(TwoRounds, EveryGpuOfANodeSendsItsAllToAllOverTheNetwork) {
  EXPECT_EQ(all_to_all_time(nodes_of_four(), 1, 800), 0);
  EXPECT_DOUBLE_EQ(all_to_all_time(nodes_of_four(), 4, 800), 3 * 10 + 600 * 0.01);
  EXPECT_DOUBLE_EQ(all_to_all_time(nodes_of_four(), 8, 800), 4 * 1000 + 3 * 10 + 4 * 400);
}

TEST(TwoRounds, TheHierarchicalExchangeAddsItsStages) {
  const CompressorCost cost = placed("auto", nodes_of_four(), 8);
  constexpr double kShare = 1024 * 130;
  const double inside = (3 * 10 + 0.01 * 0.75 * kBucket) + (3 * 10 + 0.01 * 3 * 2 * kShare);
  const double kernels = (5 + 0.001 * kBucket) + (3 + 0.002 * kBucket / 4);
  EXPECT_NEAR(cost.rounds.value()(kBucket), inside + kernels + 2 * (1000 + 4 * kShare), 1e-6);
  EXPECT_TRUE(cost.compress.is_zero());
  EXPECT_EQ(cost.decompress(kBucket), 7);
}

TEST(TwoRounds, OnlySeveralNodesOfSeveralGpusAreHierarchicalUnlessAsked) {
  Cluster single_gpus;
  single_gpus.network = {1000, 1, 0};
  const CompressorCost flat = quantizing("auto").compressors.at("int8");
  EXPECT_EQ(placed("auto", nodes_of_four(), 4), flat);
  EXPECT_EQ(placed("flat", nodes_of_four(), 8), flat);
  EXPECT_EQ(placed("hierarchical", single_gpus, 8), flat);
  EXPECT_EQ(placed("hierarchical", nodes_of_four(), 1), flat);
  EXPECT_LT(placed("hierarchical", nodes_of_four(), 2).rounds.value()(kBucket), kBucket / 20)
      << "one node uses no network";
  EXPECT_FALSE(is_hierarchical(compressor_spec("qsgd"), nodes_of_four(), 8));
}

TEST(TwoRounds, ASlowMeasuredNetworkSlowsTheRoundsWithoutAMeasuredAllToAll) {
  Cluster cluster = nodes_of_four();
  const CostModel formula = costs_of(cluster, 8).all_reduce.value().planning();
  const Nanoseconds before = placed("auto", cluster, 8).rounds.value()(kBucket);
  MeasuredCost slow;
  for (Bytes bytes = 1024; bytes <= kBucket; bytes *= 2) {
    slow.points.emplace_back(bytes, 3 * formula(bytes));
  }
  cluster.measurements.push_back({Collective::kAllReduce, 8, slow});
  EXPECT_NEAR(placed("auto", cluster, 8).rounds.value()(kBucket) / before, 3, 0.05);
}

TEST(TwoRounds, AMeasuredAllToAllChangesNoOtherCollective) {
  Cluster cluster = nodes_of_four();
  cluster.measurements.push_back({Collective::kAllReduce, 8, {{{1024, 5e3}, {kBucket, 9e6}}}});
  CollectiveCosts expected = costs_of(cluster, 16);
  cluster.measurements.push_back({Collective::kAllToAll, 16, {{{1024, 7e4}, {kBucket, 8e7}}}});
  expected.all_to_all = costs_of(cluster, 16).all_to_all;
  EXPECT_EQ(costs_of(cluster, 16), expected);
  EXPECT_DOUBLE_EQ(all_to_all_time(cluster, 16, kBucket), 8e7);
}

TEST(TwoRounds, AProfileKeepsItsRoundsAndGivesThemToNoOtherCompressor) {
  Profile profile = quantizing("auto");
  place_on_cluster(profile, nodes_of_four(), 8);
  profile.compressors["int4"].reduce = LinearCost{1, 2};
  const auto read = [&] {
    return profile_from(parse_text(to_json(profile).dump(), "profile", kDataLimits));
  };
  EXPECT_EQ(read(), profile);
  profile.compressors["qsgd"] = profile.compressors["int8"];
  EXPECT_THAT(read, testing::ThrowsMessage<InputError>(testing::HasSubstr("rounds")));
}

TEST(TwoRounds, APlanNotesATopologyThatItsCostsMayNotHave) {
  EXPECT_THAT(topology_notes(quantizing("auto")), testing::IsEmpty());
  EXPECT_THAT(topology_notes(quantizing("flat")), testing::IsEmpty());
  EXPECT_THAT(topology_notes(quantizing("hierarchical")),
              testing::ElementsAre(testing::HasSubstr("costs of a flat exchange")));
}

}  // namespace
}  // namespace mergewise
