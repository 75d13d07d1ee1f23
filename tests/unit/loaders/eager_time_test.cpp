// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/eager_time.hpp"

#include "bench/loaders/load_workloads.hpp"

#include <gtest/gtest.h>

namespace mergewise {
namespace {

TEST(EagerTime, KnowsAGpuByItsDriversName) {
  WorkloadConfig config;
  config.model = "resnet18";
  config.batch = 32;
  config.arithmetic = "fp16";
  for (const auto& [name, id] : {std::pair{"NVIDIA H100 80GB HBM3", "h100"},
                                 {"NVIDIA A100-SXM4-40GB", "a100_40gb"},
                                 {"NVIDIA H100 NVL", "h100_nvl"},
                                 {"NVIDIA L40S", "l40s"},
                                 {"Tesla T4", "t4"},
                                 {"NVIDIA GeForce RTX 4090", "rtx4090"}}) {
    const Workload modeled = load_workload(config, id).workload;
    EXPECT_EQ(eager_time(config, name, "fp16"), modeled.forward_ns + modeled.backward_ns()) << name;
  }
  EXPECT_EQ(eager_time(load_workload(config, "v100").source, "Tesla T4", "fp16"),
            eager_time(config, "Tesla T4", "fp16"));
  EXPECT_EQ(eager_time(config, "NVIDIA RTX A1000", "fp16"), 0);
  EXPECT_EQ(eager_time(config, "Tesla T4", "bf16"), 0);
}

}  // namespace
}  // namespace mergewise
