// SPDX-License-Identifier: Apache-2.0
#include "bench/core/error.hpp"
#include "bench/distributed/control/rank.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <map>
#include <string>

namespace mergewise {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::ThrowsMessage;

RankIdentity find(const std::map<std::string, std::string>& variables,
                  const RankFlags& flags = {}) {
  return find_identity(flags, [&](const std::string& name) -> std::optional<std::string> {
    const auto found = variables.find(name);
    if (found == variables.end()) return std::nullopt;
    return found->second;
  });
}

void expect(const RankIdentity& found, int rank, int size, int local, const std::string& source) {
  EXPECT_EQ(found.rank, rank);
  EXPECT_EQ(found.size, size);
  EXPECT_EQ(found.local_rank, local);
  EXPECT_EQ(name_of(found.source), source);
}

TEST(RankIdentity, IsAloneWhenNobodySaysOtherwise) { expect(find({}), 0, 1, 0, "alone"); }

TEST(RankIdentity, FlagsBeatEveryVariable) {
  expect(find({{"RANK", "1"}, {"WORLD_SIZE", "2"}}, {3, 4, 1}), 3, 4, 1, "flags");
}

TEST(RankIdentity, LocalRankDefaultsToRank) { expect(find({}, {3, 4, {}}), 3, 4, 3, "flags"); }

TEST(RankIdentity, ReadsTorchStyleVariables) {
  expect(find({{"RANK", "5"}, {"WORLD_SIZE", "8"}, {"LOCAL_RANK", "1"}}), 5, 8, 1, "RANK");
}

TEST(RankIdentity, ReadsOpenMpi) {
  expect(find({{"OMPI_COMM_WORLD_RANK", "2"},
               {"OMPI_COMM_WORLD_SIZE", "4"},
               {"OMPI_COMM_WORLD_LOCAL_RANK", "0"}}),
         2, 4, 0, "OMPI_COMM_WORLD_RANK");
}

TEST(RankIdentity, ReadsPmi) {
  expect(find({{"PMI_RANK", "2"}, {"PMI_SIZE", "4"}, {"MPI_LOCALRANKID", "1"}}), 2, 4, 1,
         "PMI_RANK");
}

TEST(RankIdentity, UnderPmi2TheLocalRankIsPmisElseSlurms) {
  std::map<std::string, std::string> variables{
      {"PMI_RANK", "6"}, {"PMI_SIZE", "8"}, {"SLURM_PROCID", "6"}, {"SLURM_LOCALID", "2"}};
  expect(find(variables), 6, 8, 2, "PMI_RANK");
  variables["PMI_LOCAL_RANK"] = "1";
  expect(find(variables), 6, 8, 1, "PMI_RANK");
}

TEST(RankIdentity, ReadsSlurmInsideAnSrunStep) {
  expect(find({{"SLURM_STEP_ID", "0"},
               {"SLURM_PROCID", "3"},
               {"SLURM_NTASKS", "4"},
               {"SLURM_LOCALID", "1"}}),
         3, 4, 1, "SLURM_PROCID");
}

TEST(RankIdentity, TakesTheStepsTasksNotTheJobs) {
  expect(find({{"SLURM_STEP_ID", "2"},
               {"SLURM_PROCID", "1"},
               {"SLURM_NTASKS", "16"},
               {"SLURM_STEP_NUM_TASKS", "2"}}),
         1, 2, 1, "SLURM_PROCID");
}

TEST(RankIdentity, IgnoresSlurmInABatchScript) {
  expect(find({{"SLURM_JOB_ID", "7"}, {"SLURM_PROCID", "0"}, {"SLURM_NTASKS", "4"}}), 0, 1, 0,
         "alone");
}

TEST(RankIdentity, IgnoresSlurmsReservedSteps) {
  for (const char* step : {"4294967291", "4294967292", "4294967290", "-5", "-6"}) {
    expect(find({{"SLURM_STEP_ID", step}, {"SLURM_PROCID", "0"}, {"SLURM_NTASKS", "4"}}), 0, 1, 0,
           "alone");
  }
}

TEST(RankIdentity, ALoneTaskInAPyTorchContainerIsAloneUnlessALauncherRunsInIt) {
  const auto in_container = [](std::map<std::string, std::string> all) {
    all.insert({{"SLURM_STEP_NUM_TASKS", "1"},
                {"SLURM_STEP_ID", "0"},
                {"SLURM_PROCID", "0"},
                {"PYTORCH_VERSION", "2.8.0"},
                {"RANK", "0"},
                {"WORLD_SIZE", "1"}});
    return find(all);
  };
  expect(in_container({}), 0, 1, 0, "alone");
  expect(in_container({{"TORCHELASTIC_RUN_ID", "none"}}), 0, 1, 0, "RANK");
  expect(in_container({{"MERGEWISE_LOCAL_LAUNCHER", "7"}}), 0, 1, 0, "RANK");
  expect(in_container({{"WORLD_SIZE", "2"}}), 0, 2, 0, "RANK");
  expect(in_container({{"WORLD_SIZE", "2"}, {"SLURM_STEP_NUM_TASKS", "2"}}), 0, 2, 0, "RANK");
  expect(in_container({{"OMPI_COMM_WORLD_RANK", "1"}, {"OMPI_COMM_WORLD_SIZE", "2"}}), 1, 2, 1,
         "OMPI_COMM_WORLD_RANK");
}

TEST(RankIdentity, ALoneTaskOfSrunIsAloneWhateverItsMpiPluginSets) {
  using Variables = std::map<std::string, std::string>;
  for (const Variables& step : {Variables{{"SLURM_STEP_NUM_TASKS", "1"}},
                                {{"SLURM_STEP_NUM_TASKS", "2"}, {"SLURM_PTY_PORT", "4711"}}}) {
    for (Variables all : {Variables{},
                          {{"PMI_RANK", "0"}, {"PMI_SIZE", step.at("SLURM_STEP_NUM_TASKS")}},
                          {{"PMIX_RANK", "0"}, {"PMIX_NAMESPACE", "slurm.pmix.7.0"}},
                          {{"PALS_RANKID", "0"}, {"PALS_APID", "7.0"}}}) {
      all.insert(step.begin(), step.end());
      all.insert({{"SLURM_STEP_ID", "0"}, {"SLURM_PROCID", "0"}});
      expect(find(all), 0, 1, 0, "alone");
      all.insert({{"RANK", "2"}, {"WORLD_SIZE", "3"}});  // So are its local ranks started.
      expect(find(all), 2, 3, 2, "RANK");
    }
  }
}

TEST(RankIdentity, TasksThatInheritedThePortOfAPtyAreRanks) {
  for (const int rank : {0, 1}) {
    expect(find({{"SLURM_STEP_ID", "1"},
                 {"SLURM_PROCID", std::to_string(rank)},
                 {"SLURM_STEP_NUM_TASKS", "2"},
                 {"SLURM_PTY_PORT", "4711"},
                 {"SLURM_TASK_PID", std::to_string(getpgrp())}}),
           rank, 2, rank, "SLURM_PROCID");
  }
}

TEST(RankIdentity, IsNotAloneUnderALauncherThatGivesNoSize) {
  for (const char* name :
       {"PET_NNODES", "PALS_RANKID", "PMIX_RANK", "ALPS_APP_PE", "HOROVOD_RANK"}) {
    EXPECT_THAT([&] { find({{name, "2"}}); },
                ThrowsMessage<InputError>(AllOf(HasSubstr(name), HasSubstr("start it as"))));
    expect(find({{name, "2"}, {"RANK", "1"}, {"WORLD_SIZE", "2"}}), 1, 2, 1, "RANK");
  }
  expect(find({{"PET_NNODES", "1"}}), 0, 1, 0, "alone");
}

TEST(RankIdentity, IgnoresSlurmUnderSalloc) {
  expect(find({{"SLURM_JOB_ID", "7"}, {"SLURM_NTASKS", "4"}}), 0, 1, 0, "alone");
}

TEST(RankIdentity, PrefersALauncherInsideSlurm) {
  expect(find({{"SLURM_STEP_ID", "0"},
               {"SLURM_PROCID", "0"},
               {"SLURM_NTASKS", "1"},
               {"OMPI_COMM_WORLD_RANK", "1"},
               {"OMPI_COMM_WORLD_SIZE", "2"}}),
         1, 2, 1, "OMPI_COMM_WORLD_RANK");
}

TEST(RankIdentity, PrefersTorchrunInsideMpirun) {
  expect(find({{"RANK", "3"},
               {"WORLD_SIZE", "4"},
               {"TORCHELASTIC_RUN_ID", "none"},
               {"OMPI_COMM_WORLD_RANK", "1"},
               {"OMPI_COMM_WORLD_SIZE", "2"}}),
         3, 4, 3, "RANK");
}

TEST(RankIdentity, TakesARankThatRepeatsTheInnermostLauncher) {
  expect(find({{"RANK", "3"},
               {"WORLD_SIZE", "4"},
               {"PMI_RANK", "1"},
               {"PMI_SIZE", "2"},
               {"OMPI_COMM_WORLD_RANK", "3"},
               {"OMPI_COMM_WORLD_SIZE", "4"}}),
         3, 4, 3, "RANK");
}

TEST(RankIdentity, RejectsARankThatNoNestingExplains) {
  for (const std::string prefix : {"OMPI_COMM_WORLD_", "PMI_"}) {
    const auto both = [&](const char* rank, const char* size) {
      find({{"RANK", "0"}, {"WORLD_SIZE", "2"}, {prefix + "RANK", rank}, {prefix + "SIZE", size}});
    };
    EXPECT_THAT([&] { both("1", "2"); },
                ThrowsMessage<InputError>(
                    AllOf(HasSubstr("RANK=0 and WORLD_SIZE=2"), HasSubstr(prefix + "RANK=1"))));
    EXPECT_THAT([&] { both("0", "4"); }, ThrowsMessage<InputError>(HasSubstr(prefix + "SIZE=4")));
  }
}

TEST(RankIdentity, RejectsHalfAnIdentity) {
  EXPECT_THAT([] { find({{"RANK", "1"}}); },
              ThrowsMessage<InputError>(AllOf(HasSubstr("RANK"), HasSubstr("WORLD_SIZE"))));
  EXPECT_THAT([] { find({{"WORLD_SIZE", "2"}}); },
              ThrowsMessage<InputError>(HasSubstr("WORLD_SIZE is set without RANK")));
  EXPECT_THAT([] { find({}, {1, {}, {}}); },
              ThrowsMessage<InputError>(HasSubstr("--rank is given without --world-size")));
  EXPECT_THAT([] { find({}, {{}, 4, {}}); },
              ThrowsMessage<InputError>(HasSubstr("--world-size is given without --rank")));
  EXPECT_THAT([] { find({}, {{}, {}, 0}); },
              ThrowsMessage<InputError>(HasSubstr("--local-rank is given without --rank")));
}

TEST(RankIdentity, RejectsAnImpossibleOne) {
  EXPECT_THAT([] { find({{"RANK", "4"}, {"WORLD_SIZE", "4"}}); },
              ThrowsMessage<InputError>(HasSubstr("RANK is 4 and WORLD_SIZE is 4")));
  EXPECT_THAT([] { find({}, {-1, 4, {}}); }, ThrowsMessage<InputError>(HasSubstr("--rank is -1")));
  EXPECT_THAT([] { find({}, {0, 0, {}}); }, ThrowsMessage<InputError>(HasSubstr("is 0")));
  EXPECT_THAT([] { find({}, {0, 1, -2}); }, ThrowsMessage<InputError>(HasSubstr("-2")));
}

TEST(RankIdentity, RejectsWhatIsNoNumber) {
  for (const char* rank : {"one", "", "1x", "-1", " 1", "99999999999999999999"}) {
    EXPECT_THAT([&] { find({{"RANK", rank}, {"WORLD_SIZE", "2"}}); },
                ThrowsMessage<InputError>(HasSubstr("RANK='" + std::string(rank) + "'")));
  }
}

}  // namespace
}  // namespace mergewise
