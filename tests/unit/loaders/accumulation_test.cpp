// SPDX-License-Identifier: Apache-2.0
#include "bench/core/error.hpp"
#include "bench/loaders/load_workloads.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise {
namespace {

TEST(Accumulation, IsLimitedOnlyWhereEveryKernelIsKept) {
  LoadedWorkload loaded;
  loaded.workload.tensors.resize(200);
  for (const auto key : {&RunConfig::graphs, &RunConfig::activity}) {
    RunConfig config;
    config.compute.mode = ComputeMode::kTimed;
    config.accumulation = 501;
    EXPECT_NO_THROW(check_workload(config, loaded));
    config.*key = true;
    EXPECT_THAT([&] { check_workload(config, loaded); },
                testing::ThrowsMessage<InputError>(testing::HasSubstr("`accumulation` to 500")));
    config.accumulation = 500;
    EXPECT_NO_THROW(check_workload(config, loaded));
  }
}

}  // namespace
}  // namespace mergewise
