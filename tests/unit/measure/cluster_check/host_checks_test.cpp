// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/host_checks.hpp"

#include "bench/measure/cluster_check/cpu_need.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

using nlohmann::json;

// Two ranks on each of n0, n1 and n2, with two cores each.
class HostChecks : public testing::Test {
 protected:
  HostChecks() {
    for (int rank = 0; rank < 6; ++rank) {
      json facts = json::parse(R"({
        "clock_offset_ns": 0, "clock_error_ns": 1000,
        "interface": {"name": "eth0", "gbps": 10.0, "mtu": 1500},
        "interfaces": [{"name": "eth0", "gbps": 10.0}, {"name": "tun0", "gbps": null}],
        "environment": {"mergewise": {"version": "1"}, "host": {"kernel": "6.1"},
                        "processor": {"allowed": 2, "governor": "performance"}, "settings": {}}})");
      names_.push_back(fmt::format("n{}", rank / 2));
      facts["boot_id"] = names_.back();
      facts["processors"] = {rank % 2 * 2, rank % 2 * 2 + 1};
      ranks_.push_back(facts);
    }
  }

  void set(const std::vector<std::size_t>& where, const char* pointer, const json& value) {
    for (const std::size_t rank : where) ranks_[rank][json::json_pointer(pointer)] = value;
  }
  [[nodiscard]] HostList hosts() const { return list_hosts(names_, names_); }
  [[nodiscard]] std::string found() const {
    std::string text;
    for (const Finding& finding : host_findings(ranks_, hosts())) {
      text += (finding.must_fix ? "fix: " : "note: ") + finding.text + "\n";
    }
    return text;
  }

  std::vector<std::string> names_;
  std::vector<json> ranks_;
};

TEST_F(HostChecks, HostsThatDifferOnlyAsLaunchersMakeThemHaveNone) {
  set({1, 3}, "/environment/settings/CUDA_VISIBLE_DEVICES", "1");
  set({2}, "/environment/settings/NCCL_DEBUG_FILE", "rank2.log");
  set({4, 5}, "/environment/processor/governor", nullptr);
  set({4, 5}, "/clock_offset_ns", 0.5e9);
  EXPECT_EQ(found(), "");
}

TEST_F(HostChecks, AnotherVersionNeedsAFixAndAnotherKernelDoesNot) {
  set({0, 1}, "/environment/mergewise/version", "2");
  set({4, 5}, "/environment/host/kernel", "5.4");
  EXPECT_EQ(found(),
            "fix: the version of Mergewise is '1' on n1 and n2; '2' on n0\n"
            "note: the kernel is '6.1' on n0 and n1; '5.4' on n2\n");
  EXPECT_THAT(host_findings(ranks_, hosts()).at(0).hosts, testing::ElementsAre("n0"));
}

TEST_F(HostChecks, ASettingOfOneRankIsNamedWithTheRank) {
  set({3}, "/environment/settings/NCCL_A~1B", "Tree");
  EXPECT_EQ(found(),
            "fix: NCCL_A/B is not set on ranks 0-2,4-5 of n0, n1 and n2; 'Tree' on rank 3 of n1\n");
}

TEST_F(HostChecks, RanksShareProcessorsOnlyWhereTheyOutnumberThem) {
  set({2, 3}, "/processors", {0, 1});
  EXPECT_EQ(found(), "");
  set({2, 3}, "/processors", json::array({5}));
  EXPECT_EQ(found(), "fix: ranks 2-3 on n1 share 1 core (5)\n");
}

TEST_F(HostChecks, ContainersOfOneMachineShareItsProcessors) {
  set({0, 1, 2, 3, 4, 5}, "/boot_id", "one");
  EXPECT_EQ(found(), "fix: ranks 0-5 on n0, n1 and n2 share 4 cores (0-3)\n");
  set({1, 3, 5}, "/processors", {2, 3, 4, 5, 6});
  EXPECT_EQ(found(), "fix: ranks 0,2,4 on n0, n1 and n2 share 2 cores (0-1)\n");
}

TEST_F(HostChecks, RanksThatAreBoundToOneProcessorAreNoted) {
  set({0, 1, 2, 3, 4, 5}, "/environment/processor/allowed", 1);
  EXPECT_THAT(found(), testing::StartsWith("note: on n0, n1 and n2 a rank may use only one core"));
}

TEST_F(HostChecks, TheClockThatIsOffMayBeThatOfRank0) {
  set({2, 3, 4, 5}, "/clock_offset_ns", -30e9);
  EXPECT_THAT(found(), testing::StartsWith("note: the clock of n0 is off by 30"));
}

TEST_F(HostChecks, AFasterInterfaceIsOfferedOnlyIfEveryHostHasIt) {
  const json fast{{"name", "ib0"}, {"gbps", 100.0}};
  set({0, 1, 2, 3}, "/interfaces/2", fast);
  EXPECT_EQ(found(), "");
  set({4, 5}, "/interfaces/2", fast);
  EXPECT_THAT(host_findings(ranks_, hosts()).at(0).remedy, testing::EndsWith("--interface ib0"));
}

TEST_F(HostChecks, ARankOnAGpuNeedsTwoCores) {
  set({0, 1, 2, 3, 4, 5}, "/environment/gpu/name", "H100");
  EXPECT_EQ(found(), "");
  set({1}, "/processors", {0, 1});
  EXPECT_EQ(found(), "note: ranks 0-1 on n0 share 2 cores (0-1)\n");
}

TEST(CpuNeed, AQuotaIsSharedOnlyWithinItsContainer) {
  const RankCpus pod{"machine", "a", {0, 1, 2, 3, 4, 5}, 2};
  RankCpus other = pod;
  EXPECT_EQ(cpu_shortages({pod, other}, cpus_per_rank(true)).size(), 1U);
  other.host = "b";
  EXPECT_EQ(cpu_shortages({pod, other}, cpus_per_rank(true)).size(), 0U);
}

TEST_F(HostChecks, RanksOfOneGpuAreNamed) {
  EXPECT_THAT(shared_gpus(ranks_, hosts()), testing::IsEmpty());
  set({0}, "/environment/gpu/uuid", "GPU-0");
  set({2, 3}, "/environment/gpu/uuid", "GPU-1");
  const auto findings = shared_gpus(ranks_, hosts());
  ASSERT_EQ(findings.size(), 1U);
  EXPECT_THAT(findings[0].text, testing::StartsWith("ranks 2-3 on n1 use the same GPU GPU-1"));
}

}  // namespace
}  // namespace mergewise
