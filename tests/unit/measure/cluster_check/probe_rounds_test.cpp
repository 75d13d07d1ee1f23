// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/probe_rounds.hpp"

#include "bench/measure/cluster_check/host_list.hpp"

#include <gmock/gmock.h>

#include <set>

namespace mergewise {
namespace {

// Fails where a host is in two pairs of a round, or a pair in two rounds.
std::set<HostPair> distinct_pairs(const std::vector<Round>& rounds, std::size_t hosts) {
  std::set<HostPair> pairs;
  for (const Round& round : rounds) {
    std::set<std::size_t> busy;
    for (const auto& [a, b] : round) {
      EXPECT_TRUE(a < b && b < hosts);
      EXPECT_TRUE(busy.insert(a).second && busy.insert(b).second);
      EXPECT_TRUE(pairs.emplace(a, b).second);
    }
  }
  return pairs;
}

TEST(Rounds, UpTo64HostsMeetAllOthersOnce) {
  for (std::size_t hosts = 1; hosts <= 64; ++hosts) {
    const auto rounds = all_host_pairs(hosts);
    EXPECT_LE(rounds.size(), hosts);
    EXPECT_EQ(distinct_pairs(rounds, hosts).size(), hosts * (hosts - 1) / 2) << hosts;
  }
}

TEST(Rounds, MoreHostsHave64FullRounds) {
  for (const std::size_t hosts : {65U, 66U, 301U}) {
    const auto rounds = all_host_pairs(hosts);
    EXPECT_EQ(rounds.size(), 64U);
    EXPECT_EQ(distinct_pairs(rounds, hosts).size(), 64 * (hosts / 2));
    EXPECT_EQ(rounds, all_host_pairs(hosts));
  }
}

TEST(Rounds, NeighboursAreTheHostsThatARingGoesBetween) {
  EXPECT_TRUE(neighbour_pairs({0, 0, 0}).empty());
  EXPECT_EQ(neighbour_pairs({0, 1, 0, 1}), (std::vector<Round>{{{0, 1}}}));
  const auto rounds = neighbour_pairs({0, 0, 1, 1, 2, 2, 3, 3});
  EXPECT_EQ(rounds.size(), 2U);
  EXPECT_EQ(distinct_pairs(rounds, 4), (std::set<HostPair>{{0, 1}, {1, 2}, {2, 3}, {0, 3}}));
}

TEST(HostList, HostsOfOneNameAreToldApartByTheirAddresses) {
  const HostList hosts = list_hosts({"a", "pod", "a", "pod"}, {"1", "2", "1", "3"});
  EXPECT_THAT(hosts.names, testing::ElementsAre("a", "pod (2)", "pod (3)"));
  EXPECT_THAT(hosts.first_rank, testing::ElementsAre(0, 1, 3));
  EXPECT_THAT(hosts.of_rank, testing::ElementsAre(0, 1, 0, 2));
}

TEST(HostList, NamesArePrintable) {
  EXPECT_EQ(list_hosts({"a\x1b\xff"}, {""}).names.at(0), "a\\x1b\\xff");
}

}  // namespace
}  // namespace mergewise
