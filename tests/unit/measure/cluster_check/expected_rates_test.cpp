// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/expected_rates.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

HostList hosts_of(int count, int each) {
  std::vector<std::string> names;
  for (int rank = 0; rank < count * each; ++rank) names.push_back(fmt::format("n{}", rank / each));
  return list_hosts(names, names);
}

// Two GPUs in each host. Its all-gather on two hosts has a bus bandwidth of 10 GB/s.
Cluster lab(bool is_measured) {
  Cluster cluster;
  cluster.name = "lab";
  cluster.gpus_per_node = 2;
  cluster.network = usual_network(80);
  cluster.node = usual_node_link(800);
  if (is_measured)
    cluster.measurements = {
        {Collective::kAllGather, 4, {{{1000, 2e4}, {100'000'000, 3e7}, {10'000'000'000, 3e9}}}}};
  return cluster;
}

// A pair is as fast as its slower host, and a host without an entry has its full rate.
std::vector<Finding> findings_on(const Cluster& cluster, int count,
                                 const std::map<std::size_t, double>& shares,
                                 const std::vector<AdapterRate>& adapters = {}) {
  const auto run = [&](const std::vector<BusTest>& tests) {
    std::vector<double> rates;
    for (const BusTest& test : tests) {
      EXPECT_LE(test.bytes, 1 << 30);
      double& rate = rates.emplace_back(10);
      for (const std::size_t host : test.hosts)
        rate = std::min(rate, shares.contains(host) ? 10 * shares.at(host) : 10);
    }
    return rates;
  };
  const HostList hosts = hosts_of(count, 2);
  return bandwidth_findings(
      measure_bandwidths(cluster, hosts, {.run = run, .has_time = [] { return true; }}), cluster,
      hosts, adapters);
}

auto blames(const std::vector<std::string>& hosts) {
  return AllOf(Field(&Finding::hosts, hosts), Field(&Finding::must_fix, true));
}

TEST(ExpectedRates, AMeasuredFileNeedsNineTenthsAndAStatedRateTwoThirds) {
  EXPECT_THAT(findings_on(lab(true), 4, {{2, 0.91}}), IsEmpty());
  EXPECT_THAT(findings_on(lab(true), 4, {{2, 0.89}}), ElementsAre(blames({"n2"})));
  EXPECT_THAT(findings_on(lab(false), 4, {{2, 0.66}}), IsEmpty());
  EXPECT_THAT(findings_on(lab(false), 4, {{2, 0.64}}), ElementsAre(blames({"n2"})));
}

TEST(ExpectedRates, AHostBetweenTwoSlowOnesIsNotBlamed) {
  EXPECT_THAT(findings_on(lab(true), 7, {{1, 0.5}, {3, 0.5}}),
              ElementsAre(blames({"n1"}), blames({"n3"})));
}

TEST(ExpectedRates, TheNetworkIsBlamedIfAllPairsFail) {
  EXPECT_THAT(findings_on(lab(true), 3, {{0, 0.5}, {1, 0.5}, {2, 0.5}}),
              ElementsAre(Field(
                  &Finding::text,
                  HasSubstr("the network reaches at most 50 % of the 10 GB/s that lab measured"))));
}

TEST(ExpectedRates, AFindingNamesTheHostsSlowestAdapter) {
  const std::vector<AdapterRate> adapters{{0, 2, 40}, {1, 3, 20}, {1, 5, 40}, {2, 0, 40},
                                          {3, 1, 20}, {4, 0, 40}, {5, 1, 40}};
  EXPECT_THAT(
      findings_on(lab(true), 3, {{1, 0.5}}, adapters),
      ElementsAre(Field(&Finding::text, HasSubstr("that of rank 3 (20 against 40 Gbit/s)"))));
}

TEST(ExpectedRates, ADisturbedTestIsRepeatedAlone) {
  const auto run = [](const std::vector<BusTest>& tests) {
    return std::vector(tests.size(), tests.size() > 1 ? 5.0 : 10.0);
  };
  const auto rows =
      measure_bandwidths(lab(true), hosts_of(4, 2), {.run = run, .has_time = [] { return true; }});
  EXPECT_TRUE(std::ranges::none_of(rows, &Bandwidth::fails));
}

TEST(ExpectedRates, AFileOfOtherHostsIsRefused) {
  Cluster cluster = lab(false);
  EXPECT_EQ(cluster_mismatch(cluster, hosts_of(3, 2)), "");
  EXPECT_THAT(cluster_mismatch(cluster, hosts_of(3, 1)),
              HasSubstr("describes 2 ranks on each host, but these hosts have 1"));
  EXPECT_THAT(cluster_mismatch(cluster, list_hosts({"a", "a", "a", "b"}, {"a", "a", "a", "b"})),
              HasSubstr("different numbers"));
  cluster.has_network = false;
  EXPECT_EQ(cluster_mismatch(cluster, hosts_of(1, 2)), "");
  EXPECT_THAT(cluster_mismatch(cluster, hosts_of(2, 2)), HasSubstr("has no network"));
}

TEST(Adapters, EveryRankMeetsAnotherHostAndNoHostIsTwiceInARound) {
  const std::vector<std::string> names{"a", "a", "a", "b", "c", "c"};
  const HostList hosts = list_hosts(names, names);
  std::set<std::size_t> tested;
  for (const Round& round : adapter_pairs(hosts)) {
    std::set<std::size_t> busy;
    for (const auto& [rank, peer] : round) {
      EXPECT_TRUE(busy.insert(hosts.of_rank[rank]).second &&
                  busy.insert(hosts.of_rank[peer]).second);
      tested.insert({rank, peer});
    }
  }
  EXPECT_EQ(tested.size(), names.size());
}

TEST(Adapters, ASlowAdapterIsAFindingOfItsHostUnlessThatIsKnown) {
  const GpuEndpoints endpoints = gpu_endpoints(hosts_of(3, 2));
  const Finding slow{
      .kind = "slow_link", .must_fix = true, .hosts = {"rank 3 on n1"}, .text = "", .remedy = ""};
  EXPECT_THAT(adapter_findings({slow}, endpoints, {}),
              ElementsAre(AllOf(blames({"n1"}), Field(&Finding::kind, "slow_adapter"))));
  Finding known = slow;
  known.hosts = {"n1"};
  EXPECT_THAT(adapter_findings({slow}, endpoints, {known}), IsEmpty());
}

}  // namespace
}  // namespace mergewise
