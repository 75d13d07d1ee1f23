// SPDX-License-Identifier: Apache-2.0
#include "bench/config/resolve_config.hpp"

#include "bench/core/error.hpp"
#include "tests/unit/config/sample.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::ThrowsMessage;

const MachineFacts kFourGpus{.gpus = GpuFacts{.count = 4}};
const MachineFacts kOneGpu{.gpus = GpuFacts{.count = 1}};
const RunFlags kToGpus{.device = DeviceKind::kCuda};

RunRequest request_with(const std::string& keys, const RunFlags& flags = {}) {
  RunRequest request =
      run_request_from(parse_text(testing::kRequired + keys, "run.yaml", kConfigLimits), "run.yaml",
                       testing::sample_vocabulary());
  request.flags = flags;
  return request;
}

RunConfig resolved(const std::string& keys, const MachineFacts& machine = kFourGpus,
                   const RunFlags& flags = {}) {
  return resolve_config(request_with(keys, flags), machine).config;
}

TEST(ResolveConfig, GpusComputeAsInATrainingHoweverTheyAreChosen) {
  const RunConfig config = resolved("device: cuda\n");
  EXPECT_EQ(config.compute, (RunConfig::Compute{.mode = ComputeMode::kGemm,
                                                .precision = Precision::kBf16,
                                                .priority = StreamPriority::kOwn,
                                                .host = HostMode::kEager}));
  EXPECT_EQ(resolved("", kFourGpus, kToGpus), config);
  EXPECT_EQ(resolved("device: cuda\ncompute: {mode: gemm}\n"), config);
  EXPECT_EQ(resolved("compute: {accelerator: a100}\ncompute_on_gpus: {}\n", kFourGpus, kToGpus),
            config);
}

TEST(ResolveConfig, LayersOnGpusWaitIfModeledTimesAreAskedForOrShapesAreMissing) {
  std::vector<RunRequest> requests{request_with("compute: {accelerator: v100}\n", kToGpus),
                                   request_with("compute: {compressors: simulated}\n", kToGpus),
                                   request_with("compute: {mode: timed}\n", kToGpus)};
  requests.emplace_back(request_with("", kToGpus)).workloads[0].arithmetic = "fp16";
  requests.emplace_back(request_with("", kToGpus)).has_layer_shapes = false;
  requests.emplace_back(request_with("compute_on_gpus: {mode: gemm}\n", kToGpus)).has_layer_shapes =
      false;
  for (const RunRequest& request : requests) {
    const RunConfig::Compute compute = resolve_config(request, kFourGpus).config.compute;
    EXPECT_EQ(compute.mode, ComputeMode::kTimed);
    EXPECT_EQ(compute.precision, Precision::kFp32);
    EXPECT_EQ(compute.priority, StreamPriority::kOwn);
  }
}

TEST(ResolveConfig, MixedPrecisionIsWhatAllGpusOfTheRunHave) {
  const MachineFacts third_is_old{.gpus = GpuFacts{.count = 4, .first_without_bf16 = 2}};
  EXPECT_EQ(resolved("device: cuda\nranks: 2\n", third_is_old).compute.precision, Precision::kBf16);
  EXPECT_EQ(resolved("device: cuda\nranks: 3\n", third_is_old).compute.precision, Precision::kFp16);
  EXPECT_EQ(resolved("compute: {mode: gemm, precision: mixed}\n").compute.precision,
            Precision::kFp32);
}

TEST(ResolveConfig, AConfigWithoutRanksTakesAllUnlessOneGpuEmulatesThem) {
  EXPECT_THAT(resolved("").ranks, ElementsAre(2));
  EXPECT_THAT(resolved("", {.launched_ranks = 3}).ranks, ElementsAre(3));
  EXPECT_THAT(resolved("device: cuda\n").ranks, ElementsAre(4));
  EXPECT_THAT(resolved("device: cuda\nranks: [1]\n").ranks, ElementsAre(1));
  const RunConfig emulated = resolved("device: cuda\nlink: {a_us: 1, gbps: 1, ranks: 8}\n");
  EXPECT_THAT(emulated.ranks, ElementsAre(8));
  EXPECT_EQ(emulated.most_running_ranks(), 1);
}

TEST(ResolveConfig, OnlyASingleGpuStandsForTheRanksOfALink) {
  for (const std::string keys : {"", "device: cuda\nranks: [1, 2]\n"}) {
    EXPECT_THAT([&] { (void)resolved(keys + "link: {a_us: 1, gbps: 1, ranks: 8}\n"); },
                ThrowsMessage<InputError>(HasSubstr("'ranks' is for a single GPU")));
  }
}

TEST(ResolveConfig, OnlyRealLayersOnGpusHaveAHost) {
  const auto host = [](const std::string& keys, const RunFlags& flags = {}) {
    return resolved(keys, kFourGpus, flags).compute.host;
  };
  EXPECT_EQ(host("device: cuda\n"), HostMode::kEager);
  EXPECT_EQ(host("device: cuda\ncompute: {host: none}\n"), HostMode::kNone);
  EXPECT_EQ(host("device: cuda\ncompute: {host: none}\n", {.host = HostMode::kEager}),
            HostMode::kEager);
  EXPECT_EQ(host("device: cuda\ngraphs: true\n"), HostMode::kNone);
  EXPECT_EQ(host("device: cuda\ncompute: {mode: timed, host: eager}\n"), std::nullopt);
  EXPECT_EQ(host("compute: {mode: gemm, host: eager}\n"), std::nullopt);
  EXPECT_THAT([&] { (void)host("device: cuda\ngraphs: true\ncompute: {host: eager}\n"); },
              ThrowsMessage<InputError>(HasSubstr("it has no eager host")));
}

TEST(ResolveConfig, APointOfARealCurveFillsAHostFirst) {
  EXPECT_EQ(resolved("ranks: [1, 2, 4]\n").placement, Placement::kPacked);
  EXPECT_EQ(resolved("ranks: [2, 4]\n").placement, Placement::kSpread) << "it has no efficiency";
  EXPECT_EQ(resolved("ranks: [1, 2, 4]\nplacement: spread\n").placement, Placement::kSpread);
}

TEST(ResolveConfig, AMoveToGpusKeepsAListOfRanksThatFits) {
  EXPECT_THAT(resolved("ranks: [2]\n", kFourGpus, kToGpus).ranks, ElementsAre(4));
  EXPECT_THAT(resolved("ranks: [2, 4]\n", kFourGpus, kToGpus).ranks, ElementsAre(2, 4));
  EXPECT_THAT(resolved("ranks: [2, 8]\n", {}, kToGpus).ranks, ElementsAre(2, 8));
  EXPECT_THAT([] { (void)resolved("ranks: [2, 8]\n", kFourGpus, kToGpus); },
              ThrowsMessage<InputError>(HasSubstr("8 ranks, but this host has 4 GPUs")));
  EXPECT_THROW((void)resolved("device: cuda\nranks: [2, 8]\n", kFourGpus, kToGpus), InputError);
}

TEST(ResolveConfig, OnlyASingleGpuKeepsAnEmulatedLink) {
  for (const std::string key : {"ranks: 2", "only_on_one_host: true", "only_on_one_gpu: true"}) {
    const std::string link = "link: {a_us: 1, gbps: 1, " + key + "}\n";
    const RunConfig alone = resolved(link, kOneGpu, kToGpus);
    EXPECT_THAT(alone.ranks, ElementsAre(2)) << key;
    EXPECT_TRUE(alone.link && alone.emulates_peers()) << key;
    EXPECT_EQ(resolved(link + "device: cuda\n", kOneGpu), alone) << key;
    EXPECT_FALSE(resolved(link, kFourGpus, kToGpus).link) << key;
  }
}

TEST(ResolveConfig, ARepetitionIsTheSameOnAnyMachine) {
  for (const std::string keys :
       {"", "device: cuda\n", "device: cuda\ncompute: {mode: timed, priority: normal}\n",
        "device: cuda\nranks: 1\nlink: {a_us: 1, gbps: 1, only_on_one_gpu: true}\n"}) {
    const RunConfig config = resolved(keys);
    const MachineFacts other{.gpus = GpuFacts{.count = 8, .first_without_bf16 = 0}};
    const ResolvedConfig again = resolve_config(request_to_repeat(config), other);
    EXPECT_EQ(again.config, config) << keys;
    EXPECT_THAT(again.notes, IsEmpty());
  }
}

TEST(ResolveConfig, ADeviceHasACollectiveOfItsOwn) {
  EXPECT_THAT([] { (void)resolved("collective: nccl\n"); },
              ThrowsMessage<InputError>(HasSubstr("'device: cpu', expected gloo")));
  EXPECT_THAT([] { (void)resolved("device: cuda\ncollective: gloo\n"); },
              ThrowsMessage<InputError>(HasSubstr("'device: cuda', expected nccl")));
  EXPECT_NO_THROW((void)resolved("collective: gloo\n", kFourGpus, kToGpus));
}

}  // namespace
}  // namespace mergewise
