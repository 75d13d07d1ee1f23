// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/launch/default_rendezvous.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/launch/job.hpp"
#include "bench/distributed/launch/slurm.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

namespace mergewise {
namespace {

using Variables = std::map<std::string, std::string>;

VariableLookup lookup(const Variables& variables) {
  return [variables](const std::string& name) -> std::optional<std::string> {
    if (!variables.contains(name)) return std::nullopt;
    return variables.at(name);
  };
}

// The first beats the second.
Variables over(Variables inner, const Variables& outer) {
  inner.insert(outer.begin(), outer.end());
  return inner;
}

Variables srun(int job = 7, int step = 0) {
  return {{"SLURM_JOB_ID", std::to_string(job)},
          {"SLURM_STEP_ID", std::to_string(step)},
          {"SLURM_PROCID", "1"},
          {"SLURM_STEP_NUM_TASKS", "4"},
          {"SLURM_JOB_NODELIST", "n[1-3]"},
          {"SLURM_STEP_NODELIST", "n[2-3]"}};
}

Variables mpirun() {
  return {{"OMPI_COMM_WORLD_RANK", "1"},
          {"OMPI_COMM_WORLD_SIZE", "4"},
          {"OMPI_COMM_WORLD_LOCAL_SIZE", "2"},
          {"PMIX_NAMESPACE", "99"},
          {"OMPI_MCA_orte_hnp_uri", "98.0;tcp://10.0.0.1,10.1.0.1:4711"}};
}

std::string job(const Variables& variables) {
  return job_of(find_identity({}, lookup(variables)), lookup(variables));
}

// Without a host and a directory where the launcher knows no place.
Rendezvous place(const Variables& variables) {
  return default_rendezvous(find_identity({}, lookup(variables)), lookup(variables),
                            [](const std::string& node) { return node + ".example"; })
      .value_or(Rendezvous{});
}

TEST(DefaultRendezvous, TakesAnIpv6AddressWithOrWithoutBrackets) {
  for (const char* master : {"fd88::1", "[fd88::1]"}) {
    EXPECT_EQ(place({{"MASTER_ADDR", master}, {"MASTER_PORT", "29500"}}).host, "fd88::1");
    EXPECT_EQ(place(over({{"MASTER_ADDR", master}}, srun())).host, "fd88::1");
  }
  const Variables with_port{{"MASTER_ADDR", "n1:29500"}, {"MASTER_PORT", "29500"}};
  EXPECT_THAT([&] { place(with_port); },
              testing::ThrowsMessage<InputError>(testing::HasSubstr("MASTER_ADDR='n1:29500'")));
}

TEST(Job, DiffersBetweenJobsAndStepsButNotBetweenRanks) {
  EXPECT_EQ(job(srun(7, 2)), "slurm-7.2");
  EXPECT_EQ(job(over(mpirun(), srun())), job(mpirun())) << "ranks beside mpirun have no step";
  EXPECT_NE(job(over({{"PMIX_NAMESPACE", "100"}}, mpirun())), job(mpirun()));
  EXPECT_EQ(job(over({{"RANK", "0"},
                      {"WORLD_SIZE", "8"},
                      {"TORCHELASTIC_RUN_ID", "none"},
                      {"MASTER_PORT", "1"}},
                     srun())),
            "torchrun-none-1-7");
  EXPECT_EQ(job(over({{"MERGEWISE_JOB", "mine"}}, srun())), "mine");
}

TEST(Job, OfRanksInStepsOfTheirOwnIsNotTheStep) {
  const Variables by_hand =
      over({{"RANK", "1"}, {"WORLD_SIZE", "2"}, {"SLURM_STEP_NUM_TASKS", "1"}}, srun());
  EXPECT_EQ(job(by_hand), "");
  EXPECT_EQ(place(by_hand).host, "");
}

TEST(DefaultRendezvous, UnderSrunIsTheNodeOfRank0WhichTheOthersLookFor) {
  const Variables on_second_node = over({{"SLURMD_NODENAME", "n3"}}, srun());
  EXPECT_EQ(place(over({{"SLURM_PROCID", "0"}}, on_second_node)).host, "n3.example");
  EXPECT_EQ(place(on_second_node).host, "n2.example");
  EXPECT_TRUE(place(on_second_node).list_all_hosts);
  EXPECT_FALSE(place(over({{"SLURM_STEP_NODELIST", "n3"}}, on_second_node)).list_all_hosts);
}

TEST(DefaultRendezvous, JobsAndStepsInARowHavePortsOfTheirOwn) {
  std::set<int> ports;
  for (int number = 0; number < 1000; ++number)
    ports.insert(place(srun(67000000 + number / 10, number % 10)).port);
  EXPECT_EQ(ports.size(), 1000U);
  EXPECT_GE(*ports.begin(), 20000);
  EXPECT_LT(*ports.rbegin(), 29000);
}

TEST(DefaultRendezvous, UnderMpirunIsItsHost) {
  EXPECT_EQ(place(mpirun()).host, "10.0.0.1");
  EXPECT_THAT(place(mpirun()).other_hosts, testing::ElementsAre("10.1.0.1"));
  EXPECT_EQ(place(over({{"OMPI_MCA_orte_hnp_uri", ""}, {"PMIX_NAMESPACE", "prterun-gpu-1-4711@1"}},
                       mpirun()))
                .host,
            "gpu-1");
}

TEST(DefaultRendezvous, UnderMpirunOnALoginNodeIsTheNextHost) {
  const auto last = [](const char* list) {
    return place(over({{"OMPI_MCA_orte_node_regex", list}}, mpirun())).other_hosts.back();
  };
  EXPECT_EQ(last("localhost,far,far[1:2]@0(3)"), "far");
  EXPECT_EQ(last("n[2:7-9,11]@0(4)"), "n08");
  EXPECT_EQ(last("n[2:7,11]@0(2)"), "n11");
  EXPECT_EQ(last("login[1:1],gpu-[2:9-10]-ib@0(3)"), "gpu-09-ib");
  EXPECT_EQ(last("alone@0"), "10.1.0.1");
}

TEST(DefaultRendezvous, UnderMpirunInSlurmIsTheFirstNodeOfTheJob) {
  EXPECT_EQ(place(over(mpirun(), srun())).host, "n1.example");
  EXPECT_EQ(place(over(mpirun(), srun())).port, place(mpirun()).port);
}

TEST(DefaultRendezvous, UnderMpirunOnOneHostIsItsDirectory) {
  EXPECT_EQ(
      place(over({{"OMPI_COMM_WORLD_LOCAL_SIZE", "4"}, {"PMIX_SERVER_TMPDIR", "/its"}}, mpirun()))
          .directory,
      "/its");
}

Variables torchrun(int agents_port, int ranks_on_this_host) {
  return {{"RANK", "1"},
          {"WORLD_SIZE", "4"},
          {"LOCAL_WORLD_SIZE", std::to_string(ranks_on_this_host)},
          {"MASTER_ADDR", "n1"},
          {"MASTER_PORT", std::to_string(agents_port)},
          {"TORCHELASTIC_USE_AGENT_STORE", "True"}};
}

TEST(DefaultRendezvous, UnderTorchrunOnSeveralHostsIsThePortAfterItsAgents) {
  EXPECT_EQ(place(torchrun(29500, 2)).port, 29501);
}

TEST(DefaultRendezvous, UnderTorchrunOnOneHostIsNeitherEphemeralNorItsAgents) {
  for (int agents_port = 1024; agents_port <= 65535; agents_port += 97) {
    const int port = place(torchrun(agents_port, 4)).port;
    ASSERT_THAT(port, testing::AllOf(testing::Ge(20000), testing::Lt(29000)));
    ASSERT_NE(port, agents_port);
  }
  EXPECT_NE(place(torchrun(29500, 4)).port, place(torchrun(29501, 4)).port);
}

TEST(DefaultRendezvous, MasterAddrBeatsTheLauncher) {
  const Variables named = over({{"MASTER_ADDR", "worker-0"}}, mpirun());
  EXPECT_EQ(place(named).host, "worker-0");
  EXPECT_EQ(place(named).port, place(mpirun()).port);
  EXPECT_EQ(place(over({{"MASTER_PORT", "1234"}}, named)).port, 1234);
}

TEST(Slurm, TheNodesAreReadFromEveryFormOfList) {
  using testing::ElementsAre;
  EXPECT_THAT(node_names(""), ElementsAre());
  EXPECT_THAT(node_names("n1"), ElementsAre("n1"));
  EXPECT_THAT(node_names("gpu-a,n[9-10]"), ElementsAre("gpu-a", "n9", "n10"));
  EXPECT_THAT(node_names("n[08-10,012],gpu3"), ElementsAre("n08", "n09", "n10", "n012", "gpu3"));
  EXPECT_THAT(node_names("r[2,4]n[01-02]-ib"),
              ElementsAre("r2n01-ib", "r2n02-ib", "r4n01-ib", "r4n02-ib"));
  EXPECT_THAT(node_names("n[3"), ElementsAre("n3"));
}

TEST(Slurm, TheLineForSrunStartsNoLocalRanks) {
  const std::vector<std::string> words{"mergewise", "run",          "a b", "--ranks",
                                       "2",         "--launches=3", "-o",  "x"};
  EXPECT_THAT(note_without_srun(words, lookup({{"SLURM_JOB_NUM_NODES", "2"}})),
              testing::Optional(testing::EndsWith(": srun mergewise run 'a b' -o x")));
  EXPECT_EQ(note_without_srun(words, lookup({{"SLURM_JOB_NUM_NODES", "1"}})), std::nullopt);
}

}  // namespace
}  // namespace mergewise
