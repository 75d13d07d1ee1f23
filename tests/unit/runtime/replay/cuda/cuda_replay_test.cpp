// SPDX-License-Identifier: Apache-2.0
// Runs whole iterations of every strategy with the CUDA device, NCCL and the CUDA compressors, on
// mocks of NVIDIA's libraries. It compares the order of the work on both streams with the plan.
#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/runtime/collective/nccl/nccl_communicator.hpp"
#include "bench/runtime/replay/replayer.hpp"
#include "bench/strategies/registry.hpp"
#include "kernels/compress/cuda_compressor.hpp"
#include "tests/contract/strategies/profiles.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/emulation/mocks/nccl/fake_nccl.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"
#include "tests/unit/runtime/replay/cuda/schedule.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <string>
#include <vector>

namespace mergewise {
namespace {

using fake_cuda::Call;
using testing::Each;
using testing::ElementsAreArray;

const std::vector<Bytes> kTensorBytes{4 * 40, 4 * 1, 4 * 24, 4 * 7, 4 * 600, 4 * 64, 4 * 9, 4 * 33};

/// Adds a named entry to the mock's record of CUDA calls in place of each tensor's work.
class NotedCompute : public Compute {
 public:
  [[nodiscard]] std::string id() const override { return "noted"; }
  void resume(Stream&) override {}
  [[nodiscard]] std::size_t forward_steps() const override { return kTensorBytes.size(); }
  void forward(Stream& stream, std::size_t begin, std::size_t end) override {
    for (std::size_t step = begin; step < end; ++step) note("forward", step, stream);
  }
  void backward(Stream& stream, std::size_t tensor) override { note("backward", tensor, stream); }

 private:
  static void note(const char* pass, std::size_t index, Stream& stream) {
    (void)fake_cuda::enqueue({.name = fmt::format("{} {}", pass, index)}, as_cuda(stream),
                             [] { return cudaSuccess; });
  }
};

/// The buffers and the compressor through which buckets reach the collectives.
struct Way {
  Buffers buffers;
  std::string compressor;  ///< "none", or one whose messages are summed or gathered
  [[nodiscard]] bool moves() const { return buffers == Buffers::kCopy || compressor != "none"; }
};

/// Plans for a model with as many tensors as kTensorBytes. Its tensors are larger, so that
/// strategies merge some of them but not all.
MergePlan plan_of(const std::string& strategy, const std::string& compressor) {
  // Deferring does not pay on this link, so these two would return a plan like the others.
  if (strategy == "priority") return plan_in_order(strategy, {1, 3, 4, 6, 8}, {1, 0, 4, 2, 3});
  if (strategy == "deferred_gather")
    return plan_with_deferred_gathers(strategy, {1, 3, 4, 6, 8}, {0, 2});
  constexpr Nanoseconds kBackward = 4e5;
  Profile profile = test::profile_of(
      std::vector<ProfileTensor>(kTensorBytes.size(), test::tensor(Bytes{4} << 20, kBackward)));
  profile.all_reduce = profile.all_gather = profile.reduce_scatter = test::line(kBackward, 0.05);
  profile.compressor = compressor;
  profile.compressors[compressor] = {.compress = LinearCost{1e4, 0},
                                     .decompress = LinearCost{1e4, 0}};
  return make_strategy(strategy)->plan(TimeModel(profile), {});
}

/// A rank with all that it replays with.
struct Rank {
  Rank(ControlPlane& control, const Way& way)
      : device(make_cuda_device({.rank = control.rank(), .local_rank = control.rank()})),
        communicator(
            make_nccl_communicator(control, control.size(), *device, {.timeout_ns = kAmple})) {
    if (way.compressor != "none") {
      compressor = make_cuda_stream_compressor(*device, compressor_spec(way.compressor));
    }
    Iteration iteration{.forward_step = std::vector<std::size_t>(kTensorBytes.size())};
    std::iota(iteration.forward_step.rbegin(), iteration.forward_step.rend(), 0);
    replayer = std::make_unique<Replayer>(*device, *communicator, compute, kTensorBytes,
                                          way.buffers, Replayer::BucketHook(), iteration,
                                          Compression{compressor.get()});
  }

  std::unique_ptr<CudaDevice> device;
  std::unique_ptr<Communicator> communicator;
  std::unique_ptr<StreamCompressor> compressor;
  NotedCompute compute;
  std::unique_ptr<Replayer> replayer;
};

/// The parameter is a strategy's id.
class CudaReplay : public testing::TestWithParam<std::string> {
 protected:
  /// Calls `body` for each combination of buffers and compressor that the strategy supports.
  template <typename Body>
  static void for_each_way(const Body& body) {
    for (const std::string compressor : {"none", "fp16", "topk"}) {
      if ((GetParam() == "dear" || extends_robust(GetParam())) && compressor != "none")
        continue;  // it sends uncompressed gradients only
      const MergePlan plan = plan_of(GetParam(), compressor);
      for (const Buffers buffers : {Buffers::kSlice, Buffers::kCopy}) {
        SCOPED_TRACE(compressor + (buffers == Buffers::kCopy ? ", packed" : ", in slices"));
        body(plan, Way{buffers, compressor});
      }
    }
  }

  /// The calls of CUDA and NCCL between the two stamps of an iteration that is not the first.
  std::vector<Call> iterate(const MergePlan& plan, const Way& way) {
    const auto control = ControlPlane::connect({}, {}, {}, nullptr);
    const Rank rank(*control, way);
    PreparedPlan prepared = rank.replayer->prepare(plan);
    std::vector<Stamp> stamps;
    rank.replayer->run(prepared, 1, stamps);
    gpus_.forget_calls();
    rank.replayer->run(prepared, 1, stamps);
    const std::vector<Call> calls = gpus_.calls();
    const auto is_stamp = [stream = compute_stream_of(calls)](const Call& call) {
      return call.name == "cudaEventRecord" && call.stream == stream;
    };
    return {std::find_if(calls.begin(), calls.end(), is_stamp),
            std::find_if(calls.rbegin(), calls.rend(), is_stamp).base()};
  }

  fake_cuda::FakeGpus gpus_{3};

 private:
  fake_cuda::DeviceOnly device_only_;
  fake_nccl::Trouble strict_{fake_nccl::Trouble::Kind::kStrictAlignment};
};

TEST_P(CudaReplay, OrdersTheStreamsAsThePlanSays) {
  for_each_way([this](const MergePlan& plan, const Way& way) {
    const Schedule expected = planned(plan, way.moves());
    const Schedule found = observed(iterate(plan, way));
    EXPECT_THAT(found.compute, ElementsAreArray(expected.compute));
    EXPECT_THAT(found.communication, ElementsAreArray(expected.communication));
  });
}

TEST_P(CudaReplay, NeitherWaitsNorAllocatesWithinAnIteration) {
  for_each_way([this](const MergePlan& plan, const Way& way) {
    const auto stops = testing::ContainsRegex("Synchronize|[Aa]lloc|Free|cudaMem(cpy|set)$");
    EXPECT_THAT(iterate(plan, way), Each(testing::Field(&Call::name, testing::Not(stops))));
  });
}

TEST_P(CudaReplay, LosesNoGradientOfAnyRank) {
  for (const int ranks : {2, 3}) {
    run_ranks(ranks, [](ControlPlane& control) {
      for_each_way([&](const MergePlan& plan, const Way& way) {
        const Rank rank(control, way);
        PreparedPlan prepared = rank.replayer->prepare(plan);
        EXPECT_NO_THROW(rank.replayer->verify(prepared));
      });
    });
  }
}

TEST_P(CudaReplay, IsVerifiedInEveryOrderOfTheStreams) {
  using enum fake_cuda::StreamOrder;
  for (const auto order : {kNewest, kFirst, kLast, kRandom}) {
    gpus_.defer(order);
    run_ranks(2, [](ControlPlane& control) {
      for_each_way([&](const MergePlan& plan, const Way& way) {
        const Rank rank(control, way);
        PreparedPlan prepared = rank.replayer->prepare(plan);
        EXPECT_NO_THROW(rank.replayer->verify(prepared));
        if (rank.compressor) return;
        rank.replayer->capture(prepared);
        EXPECT_NO_THROW(rank.replayer->verify(prepared));
      });
    });
  }
}

// One rank's sums are right in any order, so only the check of the order can fail here.
TEST_P(CudaReplay, FailsItsVerificationWithoutAnyOneWaitForGradients) {
  const MergePlan plan = plan_of(GetParam(), "none");
  const auto control = ControlPlane::connect({}, {}, {}, nullptr);
  const Rank rank(*control, {Buffers::kSlice, "none"});
  PreparedPlan prepared = rank.replayer->prepare(plan);
  int waits = 0;
  const auto fails_without = [&](int dropped, fake_cuda::StreamOrder order) {
    gpus_.defer(order);
    waits = 0;
    gpus_.drop_waits([&waits, dropped](const Call&) { return waits++ == dropped; });
    try {
      rank.replayer->verify(prepared);
    } catch (const VerificationError& error) {
      EXPECT_THAT(error.what(), testing::HasSubstr("the streams do not wait for each other"));
      return true;
    }
    return false;
  };
  ASSERT_FALSE(fails_without(-1, fake_cuda::StreamOrder::kNewest));
  int early_collectives = 0;
  int early_layers = 0;
  for (int wait = 0, all = waits; wait < all; ++wait) {
    early_collectives += fails_without(wait, fake_cuda::StreamOrder::kLast) ? 1 : 0;
    early_layers += fails_without(wait, fake_cuda::StreamOrder::kFirst) ? 1 : 0;
  }
  // A wait is redundant if its stream has already waited for a later point of the other stream.
  const auto& buckets = prepared.buckets;
  int needed_by_collectives = 0;
  for (std::size_t i = 0, ready = 0; i < prepared.backward_buckets; ++i) {
    if (buckets[i].planned.end > ready) ++needed_by_collectives;
    ready = std::max(ready, buckets[i].planned.end);
  }
  int needed_by_layers = prepared.reaches_forward() && !prepared.norm ? 0 : 1;
  std::size_t arrived = prepared.norm ? prepared.backward_buckets + 1 : 0;
  for (const std::size_t i : prepared.forward_order) {
    if (i >= arrived) ++needed_by_layers;
    arrived = std::max(arrived, i + 1);
  }
  EXPECT_EQ(early_collectives, needed_by_collectives);
  EXPECT_EQ(early_layers, needed_by_layers);
}

TEST_P(CudaReplay, SendsTensorsFromWhereTheyAreInOneCallOfAGroup) {
  const MergePlan plan = plan_of(GetParam(), "none");
  const auto groups = std::ssize(plan.groups) - std::ranges::count_if(plan.groups, is_norm);
  const std::vector<Call> calls = iterate(plan, {Buffers::kApart, "none"});
  const auto count = [&calls](const std::string& start) {
    return std::count_if(calls.begin(), calls.end(),
                         [&](const Call& call) { return call.name.starts_with(start); });
  };
  EXPECT_EQ(count("ncclGroupStart"), groups);
  EXPECT_EQ(count("ncclGroupEnd"), groups);
  EXPECT_EQ(count("cudaMemcpy"), 0);
  run_ranks(2, [&](ControlPlane& control) {
    const Rank rank(control, {Buffers::kApart, "none"});
    PreparedPlan prepared = rank.replayer->prepare(plan);
    EXPECT_NO_THROW(rank.replayer->verify(prepared));
  });
}

TEST_P(CudaReplay, LaunchesAnIterationAsOneGraphThatDoesTheSame) {
  const MergePlan plan = plan_of(GetParam(), "none");
  for (const Buffers buffers : {Buffers::kSlice, Buffers::kCopy, Buffers::kApart}) {
    run_ranks(2, [&](ControlPlane& control) {
      const Rank rank(control, {buffers, "none"});
      PreparedPlan prepared = rank.replayer->prepare(plan);
      std::vector<Stamp> stamps;
      rank.replayer->run(prepared, 1, stamps);
      rank.replayer->capture(prepared);
      ASSERT_NE(prepared.graph, nullptr);
      EXPECT_NO_THROW(rank.replayer->verify(prepared));
      rank.replayer->run(prepared, 3, stamps);
      EXPECT_TRUE(std::is_sorted(stamps.begin(), stamps.end()));
    });
  }
}

std::vector<std::string> replayable_strategies() {
  std::vector<std::string> ids = strategy_ids();
  std::erase_if(ids, [](const std::string& id) { return !make_strategy(id)->replayable(); });
  return ids;
}

INSTANTIATE_TEST_SUITE_P(All, CudaReplay, testing::ValuesIn(replayable_strategies()),
                         [](const auto& strategy) { return strategy.param; });

}  // namespace
}  // namespace mergewise
