// SPDX-License-Identifier: Apache-2.0
#include "bench/cost/measured_cluster.hpp"

#include "bench/core/error.hpp"
#include "tests/temporary_directory.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

// Between P ranks an all-reduce takes 2 (P-1) us + 2 (P-1)/P ns for each byte.
constexpr const char* kRingLinks = "network: {alpha_us: 1, gbps: 8}\nalgorithm: ring\n";
// The formula gives 3000 and 10000 ns, so these take three and two times as long.
constexpr const char* kTwoRanks =
    "all_reduce: [{ranks: 2, points: [[1000, 9000], [8000, 20000]]}]\n";

// The text begins in line 5.
Cluster cluster_with(const std::string& text) {
  const TemporaryDirectory directory;
  const auto file = directory.path() / "mine.yaml";
  std::ofstream(file) << "schema: mergewise/cluster/1\nname: mine\ndescription: d\nsource: s\n"
                      << text;
  return load_cluster(file.string(), directory.path());
}

Nanoseconds reducing(const Cluster& cluster, int ranks, Bytes bytes) {
  return costs_of(cluster, ranks).all_reduce->planning()(bytes);
}

TEST(MeasuredCluster, GivesItsPointsAndScalesTheFormulaBeyondThem) {
  const Cluster cluster = cluster_with(std::string(kRingLinks) + kTwoRanks);
  EXPECT_EQ(reducing(cluster, 2, 1000), 9000);
  EXPECT_EQ(reducing(cluster, 2, 8000), 20000);
  EXPECT_DOUBLE_EQ(reducing(cluster, 2, 4500), 14500);
  EXPECT_DOUBLE_EQ(reducing(cluster, 2, 500), 3 * 2500);
  EXPECT_DOUBLE_EQ(reducing(cluster, 2, 100'000), 2 * 102'000);
  EXPECT_NEAR(reducing(cluster, 2, Bytes{1} << 40), 2 * 0x1p40, 1e4);
  EXPECT_EQ(reducing(cluster, 1, 1000), 0);
}

TEST(MeasuredCluster, ScalesOtherRanksAndCollectivesAtTheSameWholeSize) {
  const Cluster cluster = cluster_with(std::string(kRingLinks) + kTwoRanks);
  const CollectiveCosts costs = costs_of(cluster, 4);
  EXPECT_DOUBLE_EQ(costs.all_reduce->planning()(1000), 3 * 7500);
  EXPECT_DOUBLE_EQ(costs.all_reduce->planning()(8000), 2 * 18000);
  EXPECT_DOUBLE_EQ(costs.reduce_scatter->planning()(8000), 2 * 9000);
  EXPECT_DOUBLE_EQ(costs.all_gather->planning()(2000), 2 * 9000);
  EXPECT_DOUBLE_EQ(costs.all_gather->planning()(250), 3 * 3750);
}

TEST(MeasuredCluster, TakesTheNearestMeasurementThatUsedTheSameLinks) {
  const std::string links =
      "gpus_per_node: 4\nnetwork: {alpha_us: 9, gbps: 8}\nnode: {alpha_us: 1, gbps: 80}\n";
  const Cluster formulas = cluster_with(links);
  Cluster cluster = formulas;
  for (const auto& [ranks, factor] : {std::pair{4, 2.0}, {32, 3.0}, {256, 5.0}}) {
    cluster.measurements.push_back(
        {Collective::kAllReduce, ranks, {{{1024, factor * reducing(formulas, ranks, 1024)}}}});
  }
  for (const auto& [ranks, factor] : {std::pair{2, 2.0}, {8, 3.0}, {64, 3.0}, {128, 5.0}}) {
    EXPECT_NEAR(reducing(cluster, ranks, 4096) / reducing(formulas, ranks, 4096), factor, 1e-9);
  }
  EXPECT_THROW((void)costs_of(cluster, 6), InputError);
}

TEST(MeasuredCluster, ScalingNeverBeatsTheNetwork) {
  const Cluster cluster = cluster_with(std::string(kRingLinks) +
                                       "all_reduce: [{ranks: 2, points: [[1048576, 1000]]}]\n");
  EXPECT_EQ(reducing(cluster, 2, 1 << 20), 1000);
  EXPECT_DOUBLE_EQ(reducing(cluster, 4, 1 << 20), 1.5 * (1 << 20));
  EXPECT_DOUBLE_EQ(reducing(cluster, 2, 1 << 24), 1 << 24);
}

TEST(MeasuredCluster, ScalingNeverBeatsTheLinkInsideANode) {
  const Cluster cluster = cluster_with(
      "gpus_per_node: 4\nnetwork: {alpha_us: 9, gbps: 8}\nnode: {alpha_us: 1, gbps: 80}\n"
      "all_reduce: [{ranks: 8, points: [[1048576, 1000]]}]\n");
  EXPECT_DOUBLE_EQ(reducing(cluster, 4, 1 << 20), 0.15 * (1 << 20));
}

TEST(MeasuredCluster, SaysWhichMessagesAreScaled) {
  const Cluster cluster = cluster_with(std::string(kRingLinks) + kTwoRanks);
  EXPECT_FALSE(is_scaled(cluster, Collective::kAllReduce, 2, 1000));
  EXPECT_FALSE(is_scaled(cluster, Collective::kAllReduce, 2, 8000));
  EXPECT_FALSE(is_scaled(cluster, Collective::kAllReduce, 1, 8));
  EXPECT_FALSE(is_scaled(cluster_with(kRingLinks), Collective::kAllReduce, 2, 8));
  EXPECT_TRUE(is_scaled(cluster, Collective::kAllReduce, 2, 999));
  EXPECT_TRUE(is_scaled(cluster, Collective::kAllReduce, 2, 8001));
  EXPECT_TRUE(is_scaled(cluster, Collective::kAllReduce, 4, 1000));
  EXPECT_TRUE(is_scaled(cluster, Collective::kAllGather, 2, 1000));
}

TEST(MeasuredCluster, WithoutLinksHasOnlyWhatItLists) {
  const Cluster cluster = cluster_with(std::string(kTwoRanks) +
                                       "all_gather: [{ranks: 4, a_ns: 1, b_ns_per_byte: 1}]\n");
  EXPECT_TRUE(cluster_with(kTwoRanks).published());
  EXPECT_DOUBLE_EQ(reducing(cluster, 2, 80'000), 200'000);
  EXPECT_FALSE(costs_of(cluster, 2).all_gather);
  EXPECT_FALSE(is_scaled(cluster, Collective::kAllGather, 4, 8));
  EXPECT_THAT([&] { (void)costs_of(cluster, 8); },
              ThrowsMessage<InputError>(HasSubstr("all-reduce 2; all-gather 4")));
  EXPECT_THAT([&] { (void)with_bandwidth(cluster, 1); },
              ThrowsMessage<InputError>(HasSubstr("measured points")));
}

TEST(MeasuredCluster, EveryErrorNamesItsPlace) {
  const auto expect = [](const std::string& text, const std::string& place, const char* message) {
    EXPECT_THAT([&] { (void)cluster_with(text); },
                ThrowsMessage<InputError>(AllOf(HasSubstr(".yaml:" + place), HasSubstr(message))));
  };
  const std::string entry = "all_reduce: [{ranks: 6, points: ";
  expect(entry + "[]}]\n", "5:33", "'points' is empty");
  expect(entry + "[1, 2]}]\n", "5:34", "expected [bytes, ns]");
  expect(entry + "[[0, 2]]}]\n", "5:35", "'0'");
  expect(entry + "[[1, 0]]}]\n", "5:38", "'0'");
  expect(entry + "[[2, 2], [2, 3]]}]\n", "5:43", "increasing");
  expect(entry + "[[1, 2]], a_us: 1}]\n", "5:14", "points and a line");
  expect(entry + "[[1, 2]]}, {ranks: 6, a_us: 1, b_ns_per_byte: 1}]\n", "5:52", "6 ranks already");
  expect(entry + "[[1, 2]]}]\n" + kRingLinks + "gpus_per_node: 4\nnode: {alpha_us: 1, gbps: 8}\n",
         "5:22", "do not fill nodes");
}

TEST(MeasuredCluster, OneMeasuredHalfPricesTheOther) {
  for (const std::string links : {kRingLinks, ""}) {
    for (const char* half :
         {"all_gather: [{ranks: 2, points: [[500, 1500], [4000, 5000]]}]\n",
          "reduce_scatter: [{ranks: 2, points: [[1000, 1500], [8000, 5000]]}]\n"}) {
      const CollectiveCosts costs = costs_of(cluster_with(links + kTwoRanks + half), 2);
      EXPECT_DOUBLE_EQ(costs.all_gather.value().planning()(4000), 5000) << links << half;
      EXPECT_DOUBLE_EQ(costs.reduce_scatter.value().planning()(8000), 5000) << links << half;
    }
  }
}

}  // namespace
}  // namespace mergewise
