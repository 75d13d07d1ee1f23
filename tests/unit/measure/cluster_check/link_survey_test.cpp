// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/link_survey.hpp"

#include "bench/measure/cluster_check/slow_links.hpp"
#include "bench/stats/random.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>

namespace mergewise {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

// Hosts n00, n01, ... whose links do what the test says.
struct DescribedNetwork {
  std::size_t hosts = 4;
  std::function<double(std::size_t, std::size_t)> gbps = [](auto, auto) { return 10.0; };
  std::function<double(std::size_t, std::size_t)> latency = [](auto, auto) { return 50e3; };
  bool both_ways = false;
  double time_of_a_round = 0;
  std::vector<Round> measured{};

  std::vector<std::string> findings() {
    std::vector<std::string> names;
    for (std::size_t host = 0; host < hosts; ++host) names.push_back(fmt::format("n{:02}", host));
    const LinkSurvey survey = survey_links(names, all_host_pairs(hosts), [&](const Round& round) {
      measured.push_back(round);
      RoundTimes times{{}, time_of_a_round * static_cast<double>(measured.size())};
      for (const auto& [a, b] : round) {
        times.pairs.push_back({latency(a, b), gbps(a, b), both_ways ? 0 : gbps(b, a)});
      }
      return times;
    });
    std::vector<std::string> texts;
    for (const Finding& finding : survey.findings) {
      texts.push_back((finding.must_fix ? "" : "note: ") + finding.text);
    }
    return texts;
  }
};

TEST(LinkSurvey, HealthyLinksAreMeasuredOnce) {
  DescribedNetwork network{.gbps = [](auto from, auto) { return from == 1 ? 6.0 : 10.0; }};
  EXPECT_THAT(network.findings(), IsEmpty());
  EXPECT_EQ(network.measured.size(), 3U);
}

TEST(LinkSurvey, AHostThatSendsSlowlyIsNamedOnce) {
  for (const std::size_t hosts : {3U, 4U, 9U, 64U, 100U}) {
    DescribedNetwork network{hosts, [](auto from, auto) { return from == 2 ? 3.1 : 10.0; }};
    EXPECT_THAT(network.findings(),
                ElementsAre("n02 sends at 0.31 of the others' rate (3.1 against 10 Gbit/s)"));
    EXPECT_LE(network.measured.size(), 64U);
  }
}

TEST(LinkSurvey, OneSlowHostOfThreeIsNotTakenForTheUsual) {
  DescribedNetwork network{3, [](auto from, auto to) { return from == 1 || to == 1 ? 1.0 : 10.0; }};
  EXPECT_THAT(network.findings(),
              ElementsAre(StartsWith("n01 sends at 0.1 "), StartsWith("n01 receives at 0.1 ")));
}

TEST(LinkSurvey, ASingleLinkIsNamedWithItsDirectionAfterItWasMeasuredAlone) {
  for (const std::size_t hosts : {2U, 8U}) {
    DescribedNetwork network{hosts,
                             [](auto from, auto to) { return from == 1 && to == 0 ? 1. : 10.; }};
    EXPECT_THAT(network.findings(),
                ElementsAre(StartsWith("n01 to n00 sends at 0.1 of the others'")));
    EXPECT_EQ(network.measured.size(), hosts - 1 + kTriesOfAVeryBadLink - 1);
    EXPECT_EQ(network.measured.back(), (Round{{0, 1}}));
  }
}

TEST(LinkSurvey, WhatGoesBothWaysAtOnceIsNotBlamedOnADirection) {
  DescribedNetwork network{5, [](auto a, auto b) { return a == 3 || b == 3 ? 1.0 : 10.0; }};
  network.both_ways = true;
  EXPECT_THAT(network.findings(), ElementsAre(StartsWith("n03 exchanges data at 0.1 ")));
}

TEST(LinkSurvey, NoiseThatPassesIsNoFinding) {
  SplitMix64 random(1);
  DescribedNetwork network{.hosts = 8};
  // The pairs of a round disturb each other, and so does a burst in the first tries after them.
  const auto disturbed = [&] { return network.measured.size() <= 9 && random.below(4) == 0; };
  network.gbps = [&](auto, auto) { return disturbed() ? 0.5 : 10.0; };
  network.latency = [&](auto, auto) { return disturbed() ? 9e6 : 50e3; };
  EXPECT_THAT(network.findings(), IsEmpty());
  EXPECT_GT(network.measured.size(), 9U);
}

TEST(LinkSurvey, ALinkThatIsOnlyALittleSlowIsGivenMoreTries) {
  DescribedNetwork network{.hosts = 2};
  network.gbps = [&](auto from, auto) {
    return from == 1 && network.measured.size() < 9 ? 4. : 10.;
  };
  EXPECT_THAT(network.findings(), IsEmpty());
}

TEST(LinkSurvey, ALongLatencyIsNamedOnlyIfItIsAlsoMilliseconds) {
  DescribedNetwork network{.latency = [](auto, auto b) { return b == 3 ? 1e6 : 50e3; }};
  EXPECT_THAT(network.findings(), IsEmpty());
  network.latency = [](auto, auto b) { return b == 3 ? 5e6 : 50e3; };
  EXPECT_THAT(network.findings(), ElementsAre(HasSubstr("ms between n03 and the others")));
}

TEST(LinkSurvey, WhatThereWasNoTimeForIsSaidAndNotBlamed) {
  DescribedNetwork network{8, [](auto from, auto) { return from == 2 ? 1.0 : 10.0; }};
  network.time_of_a_round = 0.2;
  EXPECT_THAT(network.findings(), ElementsAre(StartsWith("note: there was no time to recheck"),
                                              StartsWith("note: there was time for only 4 of 7")));
  EXPECT_EQ(network.measured.size(), 5U);
}

TEST(LinkSurvey, OfManyBadLinksTheWorstAreNamed) {
  DescribedNetwork network{20, [](auto from, auto to) { return to == from + 1 ? 1.0 : 10.0; }};
  const auto findings = network.findings();
  ASSERT_EQ(findings.size(), 8U);
  EXPECT_THAT(findings.back(), HasSubstr("11 more links"));
}

TEST(BestRate, AStallDoesNotEndTheGrowthOfTransfers) {
  int calls = 0;
  const auto transfer = [&](Bytes size) {
    return 100e3 + 8.0 * static_cast<double>(size) + (++calls % 2 == 1 ? 200e6 : 0);
  };
  EXPECT_NEAR(best_gbps(transfer, 8e6, Bytes{64} << 20), 1, 0.02);
}

TEST(BestRate, TransfersStayShortOnASlowLinkAndSmallOnAFastOne) {
  for (const auto& [ns_per_byte, expected] : {std::pair{8000.0, 16 << 10}, {0.01, 1 << 20}}) {
    Bytes most = 0;
    const auto transfer = [&, each = ns_per_byte](Bytes size) {
      most = std::max(most, size);
      return each * static_cast<double>(size);
    };
    EXPECT_DOUBLE_EQ(best_gbps(transfer, 8e6, 1 << 20), 8 / ns_per_byte);
    EXPECT_EQ(most, expected);
  }
}

}  // namespace
}  // namespace mergewise
