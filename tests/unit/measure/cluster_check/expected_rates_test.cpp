// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/expected_rates.hpp"

#include "bench/measure/cluster_check/slow_hosts.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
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

using Shares = std::map<std::size_t, double>;  // of each host's 10 GB/s, where that is not 1
using Rate = std::function<double(const BusTest&, std::size_t concurrent)>;

// Its bus bandwidth is 10 GB/s, up to a buffer of `largest`.
Measurement measured(Collective collective, int ranks, Bytes largest = 1 << 28) {
  Measurement made{.collective = collective, .ranks = ranks, .cost = {}};
  for (const Bytes buffer : {largest / 16, largest}) {
    made.cost.points.emplace_back(buffer / buffer_factor(collective, ranks),
                                  bus_gb_per_s(collective, ranks, buffer, 10));
  }
  return made;
}

// It has two GPUs in each host, and a network of 10 GB/s.
Cluster lab(std::vector<Measurement> measurements = {}) {
  Cluster cluster;
  cluster.name = "lab";
  cluster.gpus_per_node = 2;
  cluster.network = usual_network(80);
  cluster.node = usual_node_link(800);
  cluster.measurements = std::move(measurements);
  return cluster;
}

// A collective is as fast as its slowest host.
Rate with_shares(Shares shares) {
  return [shares = std::move(shares)](const BusTest& test, std::size_t /*concurrent*/) {
    double rate = 10;
    for (const std::size_t host : test.hosts)
      rate = std::min(rate, shares.contains(host) ? 10 * shares.at(host) : 10);
    return rate;
  };
}

Rate evenly(double share) {
  return [share](const BusTest& /*test*/, std::size_t /*concurrent*/) { return 10 * share; };
}

struct Trial {
  int hosts = 4;
  Rate rate = evenly(1);
  std::optional<Cluster> file{};
  std::vector<AdapterRate> adapters{};
  int repetitions = 1000;  // for which there is time
};

std::vector<Finding> findings_of(Trial trial) {
  const auto run = [&](const std::vector<BusTest>& tests) {
    std::vector<BusRate> rates;
    for (const BusTest& test : tests) {
      EXPECT_LE(test.bytes, 1 << 30);
      rates.push_back({.bytes = test.bytes, .gb_per_s = trial.rate(test, tests.size())});
    }
    return rates;
  };
  const BusTester tester{.run = run,
                         .has_time = [&] { return trial.repetitions-- > 0; },
                         .largest = 1 << 30,
                         .timing_ns = 300e6};
  const HostList hosts = hosts_of(trial.hosts, 2);
  const std::vector<Bandwidth> pairs = compare_pairs(hosts, tester);
  std::vector<Finding> findings = slow_host_findings(pairs, hosts, trial.adapters);
  if (trial.file) {
    findings.append_range(file_findings(compare_with_file(*trial.file, hosts, pairs, tester),
                                        *trial.file, hosts, findings));
  }
  return findings;
}

auto blames(const std::vector<std::string>& hosts) {
  return AllOf(Field(&Finding::hosts, hosts), Field(&Finding::must_fix, true));
}

auto says(const char* words) { return ElementsAre(Field(&Finding::text, HasSubstr(words))); }

TEST(SlowHosts, AHostNeeds85PercentOfTheBestPairWithAFileAndWithout) {
  for (const std::optional<Cluster>& file : {std::optional<Cluster>(), std::optional(lab())}) {
    EXPECT_THAT(findings_of({.rate = with_shares({{2, 0.86}}), .file = file}), IsEmpty());
    EXPECT_THAT(findings_of({.rate = with_shares({{2, 0.84}}), .file = file}),
                ElementsAre(blames({"n2"})));
  }
}

TEST(SlowHosts, ExactlyTheSlowOnesAreBlamedBesideAnyHealthyPairOfNeighbors) {
  for (unsigned hosts = 3; hosts <= 8; ++hosts) {
    for (unsigned slow = 0; slow < 1U << hosts; ++slow) {
      const auto is_slow = [&](unsigned host) { return ((slow >> (host % hosts)) & 1U) != 0; };
      Shares shares;
      std::vector<std::string> expected;
      bool has_healthy_pair = false;
      for (unsigned host = 0; host < hosts; ++host) {
        has_healthy_pair = has_healthy_pair || (!is_slow(host) && !is_slow(host + 1));
        if (!is_slow(host)) continue;
        shares[host] = 0.75;
        expected.push_back(fmt::format("n{}", host));
      }
      if (!has_healthy_pair) continue;
      std::vector<std::string> blamed;
      for (const Finding& finding :
           findings_of({.hosts = static_cast<int>(hosts), .rate = with_shares(shares)}))
        blamed.append_range(finding.hosts);
      EXPECT_EQ(blamed, expected);
    }
  }
}

TEST(SlowHosts, NoiseIsRarelyBlamedAndHidesFewSlowHosts) {
  constexpr int kChecks = 400;
  std::mt19937_64 random(1);
  // A disturbance only lowers a rate, here by up to `noise`.
  const auto count_alarms = [&](double noise, const Shares& shares) {
    const Rate steady = with_shares(shares);
    const Rate noisy = [&](const BusTest& test, std::size_t concurrent) {
      return steady(test, concurrent) * (1 - (noise * std::uniform_real_distribution()(random)));
    };
    int alarms = 0;
    for (int check = 0; check < kChecks; ++check)
      alarms +=
          int{std::ranges::any_of(findings_of({.hosts = 8, .rate = noisy}), &Finding::must_fix)};
    return alarms;
  };
  EXPECT_LE(count_alarms(0.3, {}), kChecks / 100);
  EXPECT_EQ(count_alarms(0.1, {{3, 0.75}}), kChecks);
}

TEST(SlowHosts, ASuspectThatCouldNotMeetTheBestPairIsOnlyANote) {
  EXPECT_THAT(
      findings_of({.hosts = 7, .rate = with_shares({{1, 0.5}, {3, 0.5}}), .repetitions = 1}),
      ElementsAre(blames({"n1"}), AllOf(Field(&Finding::must_fix, false),
                                        Field(&Finding::hosts, ElementsAre("n2", "n3")))));
}

TEST(SlowHosts, ASlowPathBetweenHealthyHostsNeedsAFixOnlyBelowTwoThirds) {
  for (const double share : {0.6, 0.7}) {
    const Rate rate = [&](const BusTest& test, std::size_t /*concurrent*/) {
      return test.hosts == std::vector<std::size_t>{1, 2} ? 10 * share : 10;
    };
    EXPECT_THAT(findings_of({.rate = rate}),
                ElementsAre(AllOf(Field(&Finding::hosts, ElementsAre("n1", "n2")),
                                  Field(&Finding::must_fix, share < 0.65))));
  }
}

TEST(SlowHosts, AFindingNamesTheHostsSlowestAdapter) {
  const std::vector<AdapterRate> adapters{{0, 2, 40}, {1, 3, 20}, {1, 5, 40}, {2, 0, 40},
                                          {3, 1, 20}, {4, 0, 40}, {5, 1, 40}};
  EXPECT_THAT(findings_of({.hosts = 3, .rate = with_shares({{1, 0.5}}), .adapters = adapters}),
              says("that of rank 3 (20 against 40 Gbit/s)"));
}

TEST(SlowHosts, TestsThatDisturbEachOtherAreRepeatedAlone) {
  const Rate rate = [](const BusTest& /*test*/, std::size_t concurrent) {
    return concurrent > 1 ? 5.0 : 10.0;
  };
  const Cluster file =
      lab({measured(Collective::kAllReduce, 2), measured(Collective::kAllGather, 4)});
  EXPECT_THAT(findings_of({.hosts = 5, .rate = rate, .file = file}), IsEmpty());
}

TEST(ExpectedRates, WhatTheBestPairNeedsDependsOnTheFile) {
  Cluster slow_bus = lab();
  slow_bus.node = usual_node_link(40);
  Cluster inflated = lab({measured(Collective::kAllGather, 8, 1 << 19)});
  inflated.network = usual_network(200);
  Measurement long_ring = measured(Collective::kAllGather, 64);
  long_ring.cost.points.back().second *= 2;
  const std::vector<std::pair<Cluster, double>> needs{
      {lab(), 0.65},
      {slow_bus, 0.325},
      {inflated, 0.65},
      {lab({long_ring}), 0.65},
      {lab({measured(Collective::kAllGather, 64)}), 0.85},
      {lab({measured(Collective::kAllGather, 4)}), 0.85},
      {lab({measured(Collective::kAllReduce, 4)}), 0.85}};
  for (const auto& [file, share] : needs) {
    EXPECT_THAT(findings_of({.rate = evenly(share + 0.01), .file = file}), IsEmpty());
    EXPECT_THAT(findings_of({.rate = evenly(share - 0.01), .file = file}),
                says("the network reaches at most"));
  }
}

TEST(ExpectedRates, AllRanksNeedTwoThirdsOfTheirOwnMeasurement) {
  Cluster file = lab({measured(Collective::kAllReduce, 6)});
  file.network = usual_network(64);
  EXPECT_THAT(findings_of({.hosts = 3, .rate = evenly(0.55), .file = file}),
              says("all-reduce of all ranks reaches 55 % of the 10 GB/s that lab measured"));
  EXPECT_THAT(findings_of({.hosts = 3, .rate = with_shares({{1, 0.55}}), .file = file}),
              ElementsAre(blames({"n1"})));
}

TEST(ExpectedRates, AFileOfOtherHostsIsRefused) {
  Cluster cluster = lab();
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
  EXPECT_THAT(adapter_findings({slow}, endpoints),
              ElementsAre(AllOf(blames({"n1"}), Field(&Finding::kind, "slow_adapter"))));
  Finding known = slow;
  known.hosts = {"n1"};
  EXPECT_THAT(without_repeats(adapter_findings({slow}, endpoints), {known}), IsEmpty());
}

}  // namespace
}  // namespace mergewise
