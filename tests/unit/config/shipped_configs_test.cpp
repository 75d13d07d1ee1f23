// SPDX-License-Identifier: Apache-2.0
// Every run and simulation config in configs/ loads with the registries as they are.
#include "bench/config/run_config.hpp"
#include "bench/config/simulate_config.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/cost/wire.hpp"
#include "bench/loaders/load_workloads.hpp"
#include "bench/strategies/registry.hpp"
#include "kernels/compute/convolution_plan.hpp"
#include "tests/support/paths.hpp"
#include "workloads/model.hpp"
#include "workloads/workload.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>

namespace mergewise {
namespace {

namespace fs = std::filesystem;
using ::testing::Contains;

const fs::path kConfigs = test::source_path("configs");

ConfigVocabulary vocabulary() {
  ConfigVocabulary words;
  words.models = model_ids();
  for (const std::string& id : strategy_ids()) words.strategies[id] = make_strategy(id)->options();
  for (const std::string& id : compressor_ids()) words.compressors[id] = compressor_options(id);
  words.accelerators = accelerator_ids(kConfigs / "accelerators");
  words.clusters = cluster_ids(kConfigs / "clusters");
  words.devices = {"cpu", "cuda"};
  words.collectives = {"gloo", "nccl"};
  return words;
}

// Configs lie in configs/ itself; its directories hold other kinds of description. Those that name
// clusters are for `simulate`.
std::vector<fs::path> configs(bool simulated) {
  std::vector<fs::path> files;
  for (const auto& entry : fs::directory_iterator(kConfigs)) {
    if (entry.path().extension() != ".yaml") continue;
    const Node root = parse_file(entry.path(), kConfigLimits);
    if (root.find("clusters").has_value() == simulated) files.push_back(entry.path());
  }
  std::sort(files.begin(), files.end());
  return files;
}

TEST(ShippedConfigs, AreThere) {
  EXPECT_THAT(configs(false), Contains(kConfigs / "quickstart.yaml"));
  EXPECT_THAT(configs(false), Contains(kConfigs / "networks.yaml"));
  EXPECT_THAT(configs(false), Contains(kConfigs / "compressors.yaml"));
}

TEST(ShippedConfigs, LoadAndAreNamedAsTheirFiles) {
  for (const fs::path& file : configs(false)) {
    SCOPED_TRACE(file.string());
    RunConfig config;
    ASSERT_NO_THROW(config = load_run_config(file, vocabulary()));
    EXPECT_EQ(config.name, file.stem().string());
  }
}

TEST(ShippedConfigs, OfSimulationsLoadAndAreNamedAsTheirFiles) {
  ConfigVocabulary words = vocabulary();
  words.clusters = cluster_ids(kConfigs / "clusters");
  EXPECT_THAT(configs(true), Contains(kConfigs / "break_even.yaml"));
  EXPECT_THAT(configs(true), Contains(kConfigs / "suite.yaml"));
  for (const fs::path& file : configs(true)) {
    SCOPED_TRACE(file.string());
    SimulateConfig config;
    ASSERT_NO_THROW(config = load_simulate_config(file, words));
    EXPECT_EQ(config.name, file.stem().string());
  }
}

// The prices are those of a launch and an event in an H100's profile, and a guess at a library's
// own work. The worst case is WFBP with hierarchical int8: 9 launches, 4 of them NCCL's, for each
// tensor.
TEST(ShippedConfigs, AnH100NeedsTwiceAsLongForAStepOfClusterAsItsHost) {
  constexpr double kLaunchUs = 3.5;
  constexpr double kEventUs = 1.2;
  constexpr double kLibraryUs = 8;
  for (const WorkloadConfig& config :
       load_run_config(kConfigs / "cluster.yaml", vocabulary()).workloads) {
    if (config.comm_ratio) continue;  // The network decides its batch.
    const Workload workload = load_workload(config, "h100").workload;
    const GemmPlan plan = make_gpu_plan(workload.layers, true, DType::kBfloat16);
    double gpu_us = 0;
    double host_us = static_cast<double>(workload.tensors.size()) *
                     (9 * kLaunchUs + 4 * kLibraryUs + 8 * kEventUs);
    for (const auto* passes : {&plan.forward, &plan.backward}) {
      for (const GemmPass& pass : *passes) {
        gpu_us += pass.flops() / 989e6 + 4 * static_cast<double>(pass.sweep.floats) / 3.35e6;
        host_us += pass.gemms.empty()
                       ? kLaunchUs
                       : static_cast<double>(pass.gemms.size()) * (kLaunchUs + kLibraryUs);
      }
    }
    RecordProperty(config.model, std::to_string(gpu_us) + " against " + std::to_string(host_us));
    EXPECT_GE(gpu_us, 2 * host_us) << config.model;
  }
}

TEST(ShippedConfigs, QuickstartComparesTheFiveStrategiesInItsBudget) {
  const RunConfig config = load_run_config(kConfigs / "quickstart.yaml", vocabulary());
  EXPECT_EQ(config.strategies.size(), 5U);
  EXPECT_EQ(config.budget_ns, 150e9);
  ASSERT_TRUE(config.link.has_value());
  EXPECT_EQ(config.link->gbps, 2.5);
}

}  // namespace
}  // namespace mergewise
