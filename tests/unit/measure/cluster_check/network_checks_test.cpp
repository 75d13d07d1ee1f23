// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/network_checks.hpp"

#include "bench/measure/cluster_check/check.hpp"
#include "bench/measure/cluster_check/gpu_pairs.hpp"
#include "bench/measure/cluster_check/link_survey.hpp"
#include "bench/measure/cluster_check/rdma_ports.hpp"

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

using nlohmann::json;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

HostList on_hosts(const std::vector<std::string>& names) { return list_hosts(names, names); }

json rank_with(const json& gbps, const json& network = nullptr, const json& rdma_gbps = 400) {
  json facts{{"interface", {{"name", "eth0"}, {"gbps", gbps}}}, {"library", "NCCL"}};
  facts["environment"]["nccl_transport"]["network"] = network;
  facts["rdma_devices"].push_back({{"name", "mlx5_0"}, {"gbps", rdma_gbps}});
  return facts;
}

std::vector<Finding> notes_at(double gbps, const json& first, const json& second) {
  return below_line_rate({{"a", "b", gbps}}, {first, second}, on_hosts({"a", "b"}));
}

TEST(LineRate, IsThatOfTheSlowerEnd) {
  EXPECT_THAT(notes_at(1.01, rank_with(100), rank_with(10)), IsEmpty());
  EXPECT_THAT(notes_at(0.01, rank_with(10), rank_with(nullptr)), IsEmpty());
  const Finding note = notes_at(0.99, rank_with(100), rank_with(10)).at(0);
  EXPECT_FALSE(note.must_fix);
  EXPECT_EQ(note.text,
            "a to b carries 0.99 Gbit/s, less than a tenth of the 10 Gbit/s that eth0 reports");
}

TEST(LineRate, IsThatOfTheRdmaDeviceIfNcclUsesIt) {
  EXPECT_THAT(notes_at(30, rank_with(1, "IB"), rank_with(1, "IB")).at(0).text,
              HasSubstr("400 Gbit/s that mlx5_0"));
  EXPECT_THAT(notes_at(0.9, rank_with(1, "Socket"), rank_with(1, "Socket")), IsEmpty());
}

TEST(SocketFallback, NeedsSocketsAnRdmaDeviceAndASecondHost) {
  const json fallen = rank_with(10, "Socket");
  json plain = fallen;
  plain["rdma_devices"].clear();
  const HostList two = on_hosts({"a", "b"});
  EXPECT_THAT(socket_fallback({plain, fallen}, two).at(0).hosts, ElementsAre("b"));
  EXPECT_THAT(socket_fallback({plain, rank_with(10, "Socket", nullptr)}, two).at(0).remedy,
              HasSubstr("ibstat"));
  EXPECT_THAT(socket_fallback({plain, rank_with(10, "IB"), fallen}, two), IsEmpty());
  EXPECT_THAT(socket_fallback({fallen, fallen}, on_hosts({"a", "a"})), IsEmpty());
}

json rank_on(const char* network, const std::vector<std::string>& paths) {
  json facts = rank_with(10, network);
  facts["environment"]["nccl_transport"]["paths"] = paths;
  return facts;
}

TEST(HostTransport, OnlyTheRanksThatUseTheNetworkCount) {
  const HostList two = on_hosts({"a", "a", "b", "b"});
  const json direct = rank_on("IB", {"GDRDMA", "NET"});
  const json staged = rank_on("IB", {"NET"});
  const json inner = rank_on("IB", {"P2P"});
  EXPECT_THAT(missing_gpu_direct({direct, direct, inner, direct}, two), IsEmpty());
  EXPECT_THAT(missing_gpu_direct({direct, staged, staged, direct}, two), IsEmpty());
  EXPECT_THAT(missing_gpu_direct({inner, staged, inner, direct}, two).at(0).hosts,
              ElementsAre("a"));
  EXPECT_EQ(missing_gpu_direct({direct, direct, staged, direct}, two).at(0).text,
            "NCCL uses GPUDirect RDMA on a, but not on all ranks of b");
  const json nvlink = rank_on("Socket", {"P2P"});
  EXPECT_THAT(
      socket_fallback({nvlink, rank_on("Socket", {}), nvlink, rank_on("Socket", {"NET"})}, two)
          .at(0)
          .hosts,
      ElementsAre("b"));
}

TEST(GpuPairs, ASlowGpuIsANoteAboutItsHost) {
  CheckRecord record;
  record.hosts = on_hosts({"a", "b", "a", "b", "a", "b", "a", "c"});
  const HostList& hosts = record.hosts;
  const LinkSurvey survey = survey_links(
      gpu_endpoints(hosts).gpus.names, pairs_inside_hosts(hosts), [&](const Round& round) {
        RoundTimes times;
        for (const auto& [a, b] : round) {
          EXPECT_EQ(hosts.of_rank[a], hosts.of_rank[b]);
          times.pairs.push_back({1e4, a == 3 || b == 3 ? 100.0 : 2000.0, 0});
        }
        return times;
      });
  record.ranks = {rank_with(10, "IB")};
  record.gpu_links = survey.links;
  record.gpu_pairs_tested = survey.links.size();
  record.findings = gpu_pair_notes(survey.findings, gpu_endpoints(hosts));
  ASSERT_EQ(record.findings.size(), 1U);
  EXPECT_THAT(record.findings[0].hosts, ElementsAre("b"));
  EXPECT_THAT(
      findings_text(record),
      testing::AllOf(
          HasSubstr("9 pairs of GPUs"), HasSubstr(" 2000 (100) Gbit/s"),
          HasSubstr(
              "Note: rank 3 on b exchanges data at 0.05 of the others' rate (100 against 2000 ")));
}

// Each of three hosts has one device for each rate. 0 is a port that is down.
std::vector<Finding> port_notes(const std::vector<std::vector<double>>& rates_by_host) {
  std::vector<json> ranks;
  for (const std::vector<double>& rates : rates_by_host) {
    json& devices = ranks.emplace_back()["rdma_devices"] = json::array();
    for (const double rate : rates) devices.push_back({{"gbps", rate > 0 ? json(rate) : json()}});
  }
  return weaker_ports(ranks, on_hosts({"a", "b", "c"}));
}

TEST(RdmaPorts, AHostWithFewerOrSlowerOnesIsNamed) {
  for (const std::vector<double>& weak : {std::vector<double>{400, 0}, {100, 400}, {400}, {}}) {
    EXPECT_THAT(port_notes({weak, {400, 400}, {400, 400}}),
                ElementsAre(testing::Field(&Finding::hosts, ElementsAre("a"))));
  }
  EXPECT_EQ(port_notes({{400, 400}, {400, 100}, {400, 400}}).at(0).text,
            "the active RDMA ports are 1 x 400 Gbit/s and 1 x 100 Gbit/s on b, but 2 x 400 Gbit/s "
            "on a and c");
}

TEST(RdmaPorts, ThoseThatAreDownEverywhereOrExtraAreNoFinding) {
  EXPECT_THAT(port_notes({{400, 0, 100}, {0, 100, 400}, {100, 400, 0}}), IsEmpty());
  EXPECT_THAT(port_notes({{400, 100}, {400}, {400}}), IsEmpty());
}

TEST(RdmaPorts, EachPortOfADeviceCounts) {
  json healthy = rank_with(10);
  json broken = healthy;
  healthy["rdma_devices"][0]["ports_gbps"] = {400, 400};
  broken["rdma_devices"][0]["ports_gbps"] = {400, 0};
  EXPECT_THAT(weaker_ports({healthy, broken}, on_hosts({"a", "b"})).at(0).hosts, ElementsAre("b"));
}

}  // namespace
}  // namespace mergewise
