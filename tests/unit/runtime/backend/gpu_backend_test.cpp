// SPDX-License-Identifier: Apache-2.0
// Runs whole sessions through the GPU module's entry point, on mocks of CUDA, cuBLAS and NCCL.
#include "bench/core/error.hpp"
#include "bench/measure/run/pipeline.hpp"
#include "bench/measure/run/result_writer.hpp"
#include "bench/runtime/backend/gpu_module.hpp"
#include "tests/emulation/mocks/cublas/fake_cublas.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"
#include "tests/unit/kernels/layer_samples.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

extern "C" const mergewise::GpuModule* mergewise_gpu_module();

namespace mergewise {
namespace {

using fake_cuda::FakeGpus;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;
using ::testing::StartsWith;

// Two layers of real work with a tensor each.
LoadedWorkload two_layers() {
  LoadedWorkload loaded;
  Workload& workload = loaded.workload;
  workload.name = "two";
  workload.layers = {linear("first", 4), linear("last", 4)};
  workload.tensors = {{"last.weight", "last", {32, 16}, 2048, 0, 0},
                      {"first.weight", "first", {32, 16}, 2048, 0, 0}};
  workload.backward_layers = {{1}, {0}};
  return loaded;
}

RunConfig on_one_gpu() {
  RunConfig config;
  config.name = "gpu";
  config.strategies = {{"wfbp", {}}, {"single", {}}};
  config.device = DeviceKind::kCuda;
  config.compute.mode = ComputeMode::kGemm;
  config.iterations = {1, 2, 0.02};
  return config;
}

RunConfig standing_for_eight(const RunConfig::Link& link) {
  RunConfig config = on_one_gpu();
  config.link = link;
  config.ranks = {8};
  config.processes = 1;
  return config;
}

Result run(const RunConfig& config) {
  const TemporaryDirectory directory;
  ResultWriter book(directory.path(), {});
  run_ranks(1, [&](ControlPlane& control) {
    const RunSettings settings{config, {two_layers()}};
    const NetworkOptions network = on_loopback();
    const auto backend =
        mergewise_gpu_module()->make_backend(identity_of(0, 1), gpu_options(config));
    Testbed testbed(settings, control, network, *backend);
    EXPECT_EQ(measure_sets(testbed, &book).unstarted_cases, 0U);
    book.set_environment(environment_of(*backend));
  });
  return book.snapshot();
}

TEST(GpuBackend, ListsGpusOrSaysWhyThereAreNone) {
  {
    const FakeGpus gpus(2);
    EXPECT_THAT(mergewise_gpu_module()->devices(),
                ElementsAre(::testing::Field(&UsableGpu::number, 0),
                            ::testing::Field(&UsableGpu::number, 1)));
  }
  const FakeGpus none(0);
  EXPECT_THAT([] { (void)mergewise_gpu_module()->devices(); },
              ::testing::ThrowsMessage<UnsupportedError>(StartsWith("no GPU can be used: ")));
}

TEST(GpuBackend, OneGpuStandsForAsManyRanksAsItsLinkHas) {
  const FakeGpus gpus;
  const Result result = run(standing_for_eight({.a_us = 100, .gbps = 100}));
  ASSERT_THAT(result.cases, SizeIs(2));
  for (const CaseRecord& record : result.cases) {
    EXPECT_TRUE(record.timed.verified) << record.outcome.reason;
    EXPECT_EQ(record.job.ranks, 8);
    EXPECT_EQ(record.job.running_ranks, 1);
    ASSERT_TRUE(record.timed.link.has_value());
    EXPECT_EQ(record.timed.link->ranks, 8);
    EXPECT_GT(record.timed.link->collectives, 0);
    EXPECT_THAT(record.outcome.flags.names(), Contains("link_emulated"));
    EXPECT_THAT(record.timed.communicator, HasSubstr("a ring of 8"));
    EXPECT_TRUE(record.recorded.compute_slowdown_ns.has_value());
    const Profile& profile = result.profiles.at(record.set.profile);
    EXPECT_EQ(profile.ranks, 8);
    EXPECT_GE(profile.all_reduce->planning()(2048), 100e3) << "as calibrated";
  }
  EXPECT_EQ(gpus.leaked(), "");
}

TEST(GpuBackend, AnAllGatherCostsWhatAsManyRanksWouldGive) {
  const FakeGpus gpus;
  RunConfig config = standing_for_eight({.a_us = 1, .gbps = 0.01});
  config.strategies = {{"dear", {}}};
  config.nccl = RunConfig::Nccl{.max_ctas = 1};  // the fake runs one block after the other
  const Result result = run(config);
  ASSERT_THAT(result.cases, SizeIs(1));
  constexpr Bytes kGiven = 512;  // by each of 8 ranks, of all gradients
  const Profile& profile = result.profiles.at(result.cases[0].set.profile);
  constexpr Nanoseconds kOnTheLink = 1e3 + 7 * 8 * kGiven / 0.01;
  EXPECT_GE(profile.all_gather->planning()(kGiven), 0.9 * kOnTheLink);
}

TEST(GpuBackend, RunsOnNcclAsTheConfigSays) {
  const FakeGpus gpus;
  RunConfig config = on_one_gpu();
  config.compute.precision = Precision::kBf16;
  config.nccl = {2, 4, CtaPolicy::kZero, true, UnevenShards::kPadded};
  static_cast<void>(fake_cublas::take_gemms());
  const Result result = run(config);
  EXPECT_EQ(fake_cublas::take_gemms().at(0).type, CUDA_R_16BF);
  ASSERT_THAT(result.cases, SizeIs(2));
  EXPECT_TRUE(result.cases[0].timed.verified) << result.cases[0].outcome.reason;
  EXPECT_FALSE(result.cases[0].timed.link.has_value());
  EXPECT_TRUE(result.environment->at("nccl_choices").is_array());
  EXPECT_THAT(
      result.cases[0].timed.communicator,
      AllOf(StartsWith("NCCL "), HasSubstr("at least 2 CTAs, at most 4 CTAs"), HasSubstr("no CTAs"),
            HasSubstr("1 of 1 buffers registered"), HasSubstr("padded")));
  EXPECT_EQ(gpus.leaked(), "");
}

TEST(GpuBackend, LaunchesGraphsAndSaysWhatTheyChange) {
  const FakeGpus gpus;
  RunConfig config = standing_for_eight({.a_us = 100, .gbps = 100});
  config.nccl = RunConfig::Nccl{.merge = MergeMode::kGroupCall};
  config.graphs = true;
  for (const CaseRecord& record : run(config).cases) {
    EXPECT_TRUE(record.timed.verified) << record.outcome.reason;
    ASSERT_TRUE(record.recorded.graph_times.has_value());
    EXPECT_FALSE(record.recorded.compute_slowdown_ns.has_value())
        << "spans are not those of graphs";
    EXPECT_GT(record.recorded.graph_times->graph_ns, 0);
    EXPECT_GT(record.recorded.graph_times->pieces_ns, 0);
    EXPECT_GT(record.timed.link->collectives, 0) << "those of graphs, too";
  }
  const auto calls = gpus.calls();
  const auto count = [&](const std::string& name) {
    return std::count_if(calls.begin(), calls.end(),
                         [&](const fake_cuda::Call& call) { return call.name == name; });
  };
  EXPECT_EQ(count("cudaGraphInstantiate"), 5)
      << "of compute alone, and for each strategy the timed one and one that checks the waits";
  EXPECT_GT(count("cudaGraphLaunch"), 3 * 2);
  EXPECT_EQ(gpus.leaked(), "");
}

TEST(GpuBackend, EqualPrioritiesAreBothTheDefault) {
  FakeGpus gpus;
  const auto priorities = [&](StreamPriority priority) {
    const auto backend =
        mergewise_gpu_module()->make_backend(identity_of(0, 1), {{.priority = priority}});
    std::vector<int> found;
    for (const StreamRole role : {StreamRole::kCompute, StreamRole::kCommunication}) {
      const auto stream = backend->device().create_stream(role);
      found.push_back(gpus.calls().back().priority);
    }
    return found;
  };
  EXPECT_THAT(priorities(StreamPriority::kEqual), ElementsAre(0, 0));
  EXPECT_THAT(priorities(StreamPriority::kOwn), ElementsAre(0, 0));
  EXPECT_THAT(priorities(StreamPriority::kNormal), ElementsAre(0, -5));
}

}  // namespace
}  // namespace mergewise
