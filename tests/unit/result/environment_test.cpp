// SPDX-License-Identifier: Apache-2.0
#include "bench/result/environment.hpp"

#include "bench/result/cgroup.hpp"
#include "bench/result/cpu_info.hpp"
#include "bench/result/git_revision.hpp"
#include "tests/support/paths.hpp"
#include "tests/temporary_directory.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <sched.h>

#include <cstdlib>
#include <fstream>
#include <set>
#include <string>

namespace mergewise {
namespace {

using nlohmann::json;

TEST(Cgroup, ReadsVersion2UpToTheRoot) {
  const TemporaryDirectory mount;
  mount.write("a/cpu.max", "150000 100000\n");
  mount.write("a/b/cpu.max", "max 100000\n");
  mount.write("a/memory.max", "max\n");
  mount.write("a/b/memory.max", "1048576\n");
  const CgroupLimits limits = read_cgroup_limits("0::/a/b\n", mount.path());
  EXPECT_EQ(limits.version, 2);
  EXPECT_EQ(limits.cpus, 1.5);
  EXPECT_EQ(limits.memory_bytes, 1048576);
}

TEST(Cgroup, TakesTheLeastOfAllEnclosingLimits) {
  const TemporaryDirectory mount;
  mount.write("cpu.max", "400000 100000\n");
  mount.write("a/cpu.max", "200000 100000\n");
  mount.write("a/b/cpu.max", "300000 100000\n");
  EXPECT_EQ(read_cgroup_limits("0::/a/b\n", mount.path()).cpus, 2);
}

TEST(Cgroup, ReadsVersion1) {
  const TemporaryDirectory mount;
  mount.write("cpu,cpuacct/docker/x/cpu.cfs_quota_us", "50000\n");
  mount.write("cpu,cpuacct/docker/x/cpu.cfs_period_us", "100000\n");
  mount.write("memory/docker/x/memory.limit_in_bytes", "2097152\n");
  const CgroupLimits limits = read_cgroup_limits(
      "5:memory:/docker/x\n4:cpu,cpuacct:/docker/x\n1:name=systemd:/y\n", mount.path());
  EXPECT_EQ(limits.version, 1);
  EXPECT_EQ(limits.cpus, 0.5);
  EXPECT_EQ(limits.memory_bytes, 2097152);
}

TEST(Cgroup, Version1WithoutLimitsIsUnlimited) {
  const TemporaryDirectory mount;
  mount.write("cpu/cpu.cfs_quota_us", "-1\n");
  mount.write("cpu/cpu.cfs_period_us", "100000\n");
  mount.write("memory/memory.limit_in_bytes", "9223372036854771712\n");
  const CgroupLimits limits = read_cgroup_limits("2:cpu:/\n1:memory:/\n0::/\n", mount.path());
  EXPECT_EQ(limits.version, 1);
  EXPECT_FALSE(limits.cpus.has_value());
  EXPECT_FALSE(limits.memory_bytes.has_value());
}

TEST(Cgroup, InsideAContainerTheMountIsTheGroupItself) {
  const TemporaryDirectory mount;
  mount.write("cpu/cpu.cfs_quota_us", "300000\n");
  mount.write("cpu/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(read_cgroup_limits("4:cpu:/docker/not-below-the-mount\n", mount.path()).cpus, 3);
}

TEST(Cgroup, KnowsNothingWhereThereIsNothing) {
  const TemporaryDirectory mount;
  for (const char* text : {"", "nonsense\n", "0::/a\n", "::\n"}) {
    const CgroupLimits limits = read_cgroup_limits(text, mount.path());
    EXPECT_FALSE(limits.cpus.has_value()) << text;
    EXPECT_FALSE(limits.memory_bytes.has_value()) << text;
  }
}

TEST(ProcessorList, JoinsRuns) {
  EXPECT_EQ(format_ranges({}), "");
  EXPECT_EQ(format_ranges({3}), "3");
  EXPECT_EQ(format_ranges({0, 1, 2, 3, 8, 10, 11}), "0-3,8,10-11");
}

TEST(AllowedProcessors, FollowsTheAffinity) {
  cpu_set_t before;
  ASSERT_EQ(sched_getaffinity(0, sizeof before, &before), 0);
  EXPECT_GE(usable_cpu_count(), 1);
  EXPECT_LE(usable_cpu_count(), CPU_COUNT(&before));
  cpu_set_t one;
  CPU_ZERO(&one);
  CPU_SET(static_cast<std::size_t>(cpu_affinity().back()), &one);
  ASSERT_EQ(sched_setaffinity(0, sizeof one, &one), 0);
  EXPECT_EQ(usable_cpu_count(), 1);
  EXPECT_EQ(cpu_affinity().size(), 1U);
  ASSERT_EQ(sched_setaffinity(0, sizeof before, &before), 0);
}

json schema_document() {
  std::ifstream file(test::source_path("docs/schema/result.schema.json"));
  return json::parse(file);
}

std::set<std::string> field_names(const json& object) {
  std::set<std::string> names;
  for (const auto& item : object.items()) names.insert(item.key());
  return names;
}

TEST(Environment, OnlyASimulationMayLeaveOutTheMachine) {
  const json schema = schema_document();
  EXPECT_EQ(schema["if"]["properties"]["simulated"]["const"], false);
  EXPECT_EQ(schema["then"]["properties"]["environment"]["required"].get<std::set<std::string>>(),
            field_names(capture_environment()));
  EXPECT_EQ(schema["$defs"]["environment"]["required"].get<std::set<std::string>>(),
            field_names(describe_program()));
}

TEST(Environment, HasTheDocumentedKeys) {
  const json environment = capture_environment();
  const json schema = schema_document()["$defs"]["environment"];
  for (const auto& part : schema["properties"].items()) {
    ASSERT_TRUE(environment.contains(part.key())) << part.key();
    if (!part.value().contains("required")) continue;
    for (const json& key : part.value()["required"]) {
      EXPECT_TRUE(environment[part.key()].contains(key.get<std::string>())) << key;
    }
    EXPECT_EQ(environment[part.key()].size(), part.value()["required"].size()) << part.key();
  }
  EXPECT_TRUE(environment["mergewise"]["version"].is_string());
  EXPECT_EQ(environment["processor"]["allowed"], usable_cpu_count());
  EXPECT_GT(environment["memory"]["total_bytes"], 0);
}

TEST(Environment, TakesSettingsByAnAllowList) {
  ::setenv("NCCL_DEBUG", "INFO", 1);
  ::setenv("OMP_NUM_THREADS", "3", 1);
  ::setenv("SLURM_JOB_ID", "42", 1);
  ::setenv("SLURM_JOB_USER", "secret-user", 1);
  ::setenv("MY_NCCL_TOKEN", "secret-token", 1);
  ::setenv("AWS_SECRET_ACCESS_KEY", "secret-key", 1);
  const json environment = capture_environment();
  const json& settings = environment["settings"];
  EXPECT_EQ(settings["NCCL_DEBUG"], "INFO");
  EXPECT_EQ(settings["OMP_NUM_THREADS"], "3");
  EXPECT_EQ(settings["SLURM_JOB_ID"], "42");
  EXPECT_EQ(environment.dump().find("secret-"), std::string::npos);
  for (const char* name : {"NCCL_DEBUG", "OMP_NUM_THREADS", "SLURM_JOB_ID", "SLURM_JOB_USER",
                           "MY_NCCL_TOKEN", "AWS_SECRET_ACCESS_KEY"}) {
    ::unsetenv(name);
  }
}

TEST(Environment, NamesTheRevisionAndWhetherItWasChanged) {
  const json build = capture_environment()["mergewise"];
  if (git_revision().revision.empty()) {  // sources without a checkout
    EXPECT_TRUE(build["git_revision"].is_null());
    EXPECT_TRUE(build["git_dirty"].is_null());
  } else {
    EXPECT_EQ(build["git_revision"], std::string(git_revision().revision));
    EXPECT_GE(git_revision().revision.size(), 40U);
    EXPECT_TRUE(build["git_dirty"].is_boolean());
  }
}

}  // namespace
}  // namespace mergewise
