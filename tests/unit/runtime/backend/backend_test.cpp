// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/backend.hpp"

#include "bench/core/error.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;
using ::testing::ThrowsMessage;

RunConfig on(const std::string& device) {
  RunConfig config;
  config.source = "run.yaml";
  config.device = device_kind(device);
  return config;
}

void expect_rejected(const RunConfig& config, const std::string& part) {
  EXPECT_THAT([&] { check_backend(config); },
              ThrowsMessage<InputError>(AllOf(StartsWith("run.yaml: "), HasSubstr(part))));
}

TEST(BackEnd, ProcessorsTakeTheDefaults) { EXPECT_NO_THROW(check_backend(on("cpu"))); }

using Change = std::function<void(RunConfig&)>;

void expect_rejected(const std::string& device, const Change& change, const std::string& part) {
  RunConfig config = on(device);
  change(config);
  expect_rejected(config, part);
}

TEST(BackEnd, ProcessorsRefuseWhatIsForGpus) {
  const auto rejected = [](const Change& change, const std::string& part) {
    expect_rejected("cpu", change, part);
  };
  rejected([](RunConfig& config) { config.nccl = RunConfig::Nccl{}; }, "'nccl' does not go with");
  rejected([](RunConfig& config) { config.compute.precision = Precision::kTf32; }, "expected fp32");
  rejected([](RunConfig& config) { config.compute.priority = StreamPriority::kHigh; },
           "expected normal");
  rejected([](RunConfig& config) { config.graphs = true; }, "'graphs' does not go with");
  rejected([](RunConfig& config) { config.activity = true; }, "'activity' does not go with");
}

TEST(BackEnd, ALinkOfGpusNeedsOneThatStandsForSeveral) {
  const auto rejected = [](const Change& change, const std::string& part) {
    expect_rejected("cuda", change, part);
  };
  rejected([](RunConfig& config) { config.link = {1, 1}; }, "as in 'ranks: 8'");
  rejected(
      [](RunConfig& config) {
        config.link = {1, 1};
        config.ranks = {8};
        config.processes = 1;
        config.nccl = RunConfig::Nccl{.min_ctas = 4};
      },
      "only max_ctas and merge");
}

TEST(BackEnd, GpusRefuseWhatWouldHaveNoEffect) {
  const auto rejected = [](const Change& change, const std::string& part) {
    expect_rejected("cuda", change, part);
  };
  const auto apart = [](RunConfig& config) {
    config.nccl = RunConfig::Nccl{.merge = MergeMode::kGroupCall};
  };
  const auto compress = [](RunConfig& config) {
    config.compressors = {{"none", {}}, {"topk", {}}};
  };
  rejected([](RunConfig& config) { config.compute.precision = Precision::kTf32; },
           "add 'mode: gemm'");
  rejected([](RunConfig& config) { config.nccl = RunConfig::Nccl{.cta_policy = CtaPolicy::kZero}; },
           "without 'register_buffers: true'");
  rejected(
      [&](RunConfig& config) {
        apart(config);
        config.buffers = BufferMode::kCopy;
      },
      "sends tensors from where they are");
  rejected(
      [&](RunConfig& config) {
        apart(config);
        config.nccl->uneven_shards = UnevenShards::kPadded;
      },
      "no room to pad in");
  rejected(
      [&](RunConfig& config) {
        apart(config);
        compress(config);
      },
      "no effect on compressed gradients");
  rejected(
      [&](RunConfig& config) {
        config.graphs = true;
        compress(config);
      },
      "'graphs' repeat the same work");
  rejected(
      [](RunConfig& config) {
        config.activity = true;
        config.workloads.resize(1);
        config.ranks = {1, 2};
      },
      "slows down what is measured after it");
}

}  // namespace
}  // namespace mergewise
