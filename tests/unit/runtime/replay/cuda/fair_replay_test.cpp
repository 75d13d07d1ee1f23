// SPDX-License-Identifier: Apache-2.0
// Checks on the mocks what could favour a plan on GPUs: the calls of a step, a slow host, and a
// verification that misses faults.
#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/runtime/collective/nccl/nccl_communicator.hpp"
#include "bench/runtime/replay/replayer.hpp"
#include "bench/runtime/replay/spans.hpp"
#include "kernels/compress/cuda_compressor.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/emulation/mocks/nccl/fake_nccl.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <thread>

namespace mergewise {
namespace {

constexpr std::size_t kDenseNetTensors = 364;

// Launches one empty kernel for each layer, after the host has lost `delay`.
struct DelayedLaunches : Compute {
  [[nodiscard]] std::string id() const override { return "delayed"; }
  void resume(Stream& /*stream*/) override {}
  [[nodiscard]] std::size_t forward_steps() const override { return steps; }
  void forward(Stream& stream, std::size_t begin, std::size_t end) override {
    for (std::size_t step = begin; step < end; ++step) backward(stream, step);
  }
  void backward(Stream& stream, std::size_t /*tensor*/) override {
    std::this_thread::sleep_for(delay);
    (void)fake_cuda::enqueue({.name = "layer"}, as_cuda(stream), [] { return cudaSuccess; });
  }
  std::size_t steps = 1;
  std::chrono::milliseconds delay{0};
};

// Plants a fault in the real kernels.
struct FaultyKernels : StreamCompressor {
  [[nodiscard]] const Compressor& format() const override { return real->format(); }
  void compress(MessageBuffers& bucket, const CompressStep& step, CompressStats& stats,
                Stream& stream) override {
    real->compress(bucket, step, stats, stream);
    if (loses_a_value) (void)cudaMemsetAsync(bucket.message.last(4).data(), 0, 4, as_cuda(stream));
  }
  void arrive(MessageBuffers& bucket, Stream& stream) override { real->arrive(bucket, stream); }
  void decompress(MessageBuffers& bucket, const CompressStep& step, Stream& stream) override {
    if (!loses_the_mean) real->decompress(bucket, step, stream);
  }
  std::unique_ptr<StreamCompressor> real;
  bool loses_a_value = false;
  bool loses_the_mean = false;
};

struct WfbpRank {
  // The watchdog sleeps throughout, so all calls are those of the replay.
  WfbpRank(ControlPlane& control, std::size_t tensors, bool top_k = false)
      : device(make_cuda_device({.rank = control.rank(), .local_rank = control.rank()})),
        nccl(make_nccl_communicator(control, control.size(), *device, {.timeout_ns = 1e15})) {
    compute.steps = tensors;
    kernels.real = make_cuda_stream_compressor(*device, compressor_spec("topk"));
    replayer = std::make_unique<Replayer>(
        *device, *nccl, compute, std::vector<Bytes>(tensors, 4 * 51), Buffers::kSlice,
        Replayer::BucketHook(), Iteration{}, Compression{top_k ? &kernels : nullptr});
    std::vector<std::size_t> ends(tensors);
    std::iota(ends.begin(), ends.end(), 1);
    plan = replayer->prepare(
        plan_from_ends("wfbp", ends, top_k ? Collective::kAllGather : Collective::kAllReduce));
  }
  std::unique_ptr<CudaDevice> device;
  std::unique_ptr<Communicator> nccl;
  DelayedLaunches compute;
  FaultyKernels kernels;
  std::unique_ptr<Replayer> replayer;
  PreparedPlan plan;
};

class FairReplay : public testing::Test {
 protected:
  // Counts the calls from the first layer on.
  [[nodiscard]] std::ptrdiff_t count(const std::string& pattern) const {
    const auto calls = gpus_.calls();
    const testing::Matcher<std::string> matcher = testing::ContainsRegex(pattern);
    return std::count_if(std::ranges::find(calls, "layer", &fake_cuda::Call::name), calls.end(),
                         [&](const fake_cuda::Call& call) { return matcher.Matches(call.name); });
  }
  fake_cuda::FakeGpus gpus_{3};
  std::unique_ptr<ControlPlane> alone_ = ControlPlane::connect({}, {}, {}, nullptr);
};

TEST_F(FairReplay, WfbpOnDenseNetMakesFiveCallsBesideEachCollective) {
  WfbpRank rank(*alone_, kDenseNetTensors);
  std::vector<Stamp> stamps;
  rank.replayer->run(rank.plan, 1, stamps);
  EXPECT_EQ(count("ncclAllReduce"), kDenseNetTensors);
  EXPECT_EQ(count("cudaEventRecord|cudaStreamWaitEvent|cudaSetDevice"), 5 * kDenseNetTensors + 1);
  EXPECT_EQ(count("Create"), 0);
}

TEST_F(FairReplay, ATimelineCreatesItsEventsBeforehand) {
  WfbpRank rank(*alone_, 20, true);
  EXPECT_EQ(rank.replayer->run_with_spans(rank.plan, 3).size(), 3U);
  EXPECT_EQ(count("Create"), 0);
}

TEST_F(FairReplay, TimingTheHostNeverFillsALaunchQueue) {
  WfbpRank rank(*alone_, kDenseNetTensors);
  gpus_.forget_calls();
  (void)rank.replayer->time_enqueueing(rank.plan);
  int queued = 0;
  for (const fake_cuda::Call& call : gpus_.calls()) {
    queued = call.name == "cudaStreamSynchronize" ? 0 : queued + (call.stream != 0 ? 1 : 0);
    ASSERT_LE(queued, 32) << "a queue holds about a thousand";
  }
  EXPECT_EQ(count("^layer"), 2 * kDenseNetTensors);
}

TEST_F(FairReplay, ASlowHostIsTimedAndHidesNothing) {
  WfbpRank rank(*alone_, 5);
  rank.compute.delay = std::chrono::milliseconds(1);
  EXPECT_GE(rank.replayer->time_enqueueing(rank.plan), 10e6);
  // The mocks run each call at once, so nothing overlaps.
  const auto hidden = [&](bool watches_host) {
    return summarize_spans({{0, 0, rank.replayer->run_with_spans(rank.plan, 2, watches_host)}})
        .breakdown.hidden_ns;
  };
  EXPECT_GT(hidden(false), 0);
  EXPECT_EQ(hidden(true), 0);
}

TEST_F(FairReplay, EveryRankFindsAWrongMessageOfOneRank) {
  run_ranks(3, [](ControlPlane& control) {
    WfbpRank rank(control, 3, true);
    EXPECT_NO_THROW(rank.replayer->verify(rank.plan));
    rank.kernels.loses_a_value = control.rank() == 1;
    EXPECT_THROW(rank.replayer->verify(rank.plan), VerificationError);
  });
}

TEST_F(FairReplay, ARankWithAWrongMeanLetsTheOthersFinish) {
  run_ranks(3, [](ControlPlane& control) {
    WfbpRank rank(control, 3, true);
    rank.kernels.loses_the_mean = control.rank() == 1;
    if (control.rank() == 1) {
      EXPECT_THROW(rank.replayer->verify(rank.plan), VerificationError);
    } else {
      EXPECT_NO_THROW(rank.replayer->verify(rank.plan));
    }
  });
}

TEST_F(FairReplay, AWrongAllGatherCannotSpoilTheReferenceAlike) {
  const fake_nccl::Trouble trouble(fake_nccl::Trouble::Kind::kWrongGathers);
  run_ranks(3, [](ControlPlane& control) {
    WfbpRank rank(control, 3, true);
    EXPECT_THAT(
        [&] { rank.replayer->verify(rank.plan); },
        testing::ThrowsMessage<VerificationError>(testing::HasSubstr("of rank 1 do not match")));
  });
}

}  // namespace
}  // namespace mergewise
