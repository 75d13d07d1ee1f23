// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/plan_benchmark.hpp"

#include "bench/runtime/timing/timed_case.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "tests/unit/runtime/replay/fakes.hpp"
#include "tests/unit/runtime/replay/thread_ranks.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

namespace mergewise {
namespace {

// Three plans of a model of two tensors on one rank that pretends to be the first of two.
struct BenchmarkRig {
  BenchmarkRig() {
    replayer = std::make_unique<Replayer>(*device, communicator, compute, std::vector<Bytes>{8, 4},
                                          Buffers::kSlice, Replayer::BucketHook());
    communicator.gradients = as_floats(replayer->send_buffer());
    cases = {{"a", plan_from_ends("a", {2}), 1},
             {"b", plan_from_ends("b", {1, 2}), 2},
             {"c", plan_from_ends("c", {2}), 3}};
    settings.schedule.block = 2;
    settings.stopping = {1e-9, 4, 12};  // never narrow enough: all go to the maximum
  }
  BenchmarkResult run(const BenchmarkObserver& observer = {}) {
    return benchmark_plans(*control, replayer.get(), cases, settings, observer);
  }
  std::unique_ptr<ControlPlane> control = alone();
  std::unique_ptr<Device> device = make_host_device();
  LoggingCompute compute{nullptr};
  EmulatedRanks communicator{2, nullptr, {2, 1}};
  std::unique_ptr<Replayer> replayer;
  std::vector<BenchmarkCase> cases;
  BenchmarkSettings settings;
};

TEST(PlanBenchmark, EveryoneIsVerifiedWarmedUpMeasuredAndSpanned) {
  BenchmarkRig benchmark;
  const BenchmarkResult result = benchmark.run();
  for (const BenchmarkCaseResult& benchmark_case : result.cases) {
    EXPECT_TRUE(benchmark_case.verified);
    EXPECT_GE(benchmark_case.warmup_ns.size(), 3 * 2U);
    EXPECT_LE(benchmark_case.warmup_ns.size(), 6 * 2U);
    EXPECT_EQ(benchmark_case.samples_ns.size(), 12U);
    EXPECT_EQ(benchmark_case.stopped, "max");
    ASSERT_TRUE(benchmark_case.breakdown.has_value());
    EXPECT_FALSE(benchmark_case.spans.empty());
  }
  EXPECT_EQ(result.compute_alone_ns.size(), 2U);
  EXPECT_FALSE(result.interrupted);
}

TEST(PlanBenchmark, RealComputeRunsAloneInEveryRoundAndEachStepHasItsForwardTime) {
  BenchmarkRig benchmark;
  EXPECT_TRUE(benchmark.run().cases[0].forward_ns.empty());
  benchmark.settings.real_compute = true;
  const BenchmarkResult result = benchmark.run();
  EXPECT_EQ(result.cases[0].rounds, std::vector<std::size_t>(6, 2));
  EXPECT_EQ(result.compute_alone_ns.size(), 12U);
  EXPECT_EQ(result.compute_alone_rounds_ns.size(), 6U);
  EXPECT_EQ(result.compute_alone_forward_ns.size(), 6U);
  const BenchmarkCaseResult& measured = result.cases[1];
  ASSERT_EQ(measured.forward_ns.size(), 12U);
  for (std::size_t i = 0; i < 12; ++i) {
    EXPECT_GE(measured.forward_ns[i], 0);
    EXPECT_LT(measured.forward_ns[i], measured.samples_ns[i]);
  }
}

TEST(PlanBenchmark, ACaseWithAnEarlierPlanSharesItsTimelineButNotItsSamples) {
  BenchmarkRig benchmark;
  benchmark.cases[2].same_plan_as = 0;
  const BenchmarkResult result = benchmark.run();
  EXPECT_TRUE(result.cases[2].verified);
  EXPECT_EQ(result.cases[2].breakdown->busy_ns, result.cases[0].breakdown->busy_ns);
  EXPECT_TRUE(result.cases[2].stamps.empty()) << "a late rank would be counted twice";
  EXPECT_EQ(std::ranges::count(result.order, 2U), 6);
  benchmark.communicator.loses_last = true;
  EXPECT_NE(benchmark.run().cases[2].failure.find("strategy 'c'"), std::string::npos);
}

// Its collective makes a step long, and counts the steps.
struct LongStepRig : BenchmarkRig {
  LongStepRig() {
    cases.resize(1);
    cases[0].predicted_ns = kLongStep;
    communicator.before_reduce = [this] {
      ++steps;
      std::this_thread::sleep_for(std::chrono::duration<double, std::nano>(kLongStep));
    };
    settings.schedule.block = 1;
    settings.stopping = {1e-9, 6, 6};
  }
  int steps = 0;
};

TEST(PlanBenchmark, LongStepsAreVerifiedAndTimedAndRecordTheirOwnTimeline) {
  LongStepRig benchmark;
  const BenchmarkCaseResult result = benchmark.run().cases.at(0);
  EXPECT_EQ(benchmark.steps, 1 + 6);
  std::vector<Nanoseconds> recorded;
  for (const IterationStamps& step : result.stamps.at(0).iterations)
    recorded.push_back(static_cast<Nanoseconds>(step.end - step.begin));
  EXPECT_EQ(recorded, result.samples_ns);
  EXPECT_EQ(result.breakdown.value().hidden_shares.size(), 6U);
}

TEST(PlanBenchmark, APlanThatWasVerifiedEarlierIsOnlyTimed) {
  LongStepRig benchmark;
  benchmark.cases[0].was_verified = true;
  EXPECT_TRUE(benchmark.run().cases.at(0).verified);
  EXPECT_EQ(benchmark.steps, 6);
}

TEST(PlanBenchmark, FewSamplesGetFurtherStepsForTheTimeline) {
  LongStepRig benchmark;
  benchmark.settings.stopping = {1e-9, 2, 2};
  const BenchmarkCaseResult result = benchmark.run().cases.at(0);
  EXPECT_EQ(result.samples_ns.size(), 2U);
  EXPECT_EQ(benchmark.steps, 1 + kTimelineSteps);
}

TEST(PlanBenchmark, ShortStepsWarmUpAndRecordInAPassOfTheirOwn) {
  BenchmarkRig benchmark;
  benchmark.cases[0].predicted_ns = 1e5;
  const BenchmarkCaseResult result = benchmark.run().cases.at(0);
  EXPECT_GE(result.warmup_ns.size(), 2U);
  EXPECT_EQ(std::ssize(result.stamps.at(0).iterations), kTimelineSteps);
}

TEST(PlanBenchmark, ManyBucketsAreTooCostlyToRecordOnlyOnAGpu) {
  EXPECT_TRUE(is_cheap_to_record(100, 150e6, true));
  EXPECT_FALSE(is_cheap_to_record(2500, 300e6, true));
  EXPECT_TRUE(is_cheap_to_record(2500, 300e6, false));
}

TEST(PlanBenchmark, NoTimedStepSumsTheTestValues) {
  BenchmarkRig benchmark;
  std::vector<float> first_elements;
  benchmark.communicator.before_reduce = [&] {
    first_elements.push_back(*as_floats(benchmark.replayer->send_buffer()));
  };
  benchmark.cases.resize(1);
  static_cast<void>(benchmark.run());
  EXPECT_NE(first_elements.at(0), 0);
  EXPECT_EQ(first_elements.at(1), 0);
}

TEST(PlanBenchmark, TakesOnlyItsMinimumFromTheTimeOfLaterOnes) {
  BenchmarkRig benchmark;
  benchmark.settings.spare_ns = 3600e9;
  benchmark.settings.schedule.finish_by = now() + 3'600'000'000'000;
  for (const BenchmarkCaseResult& one : benchmark.run().cases) {
    EXPECT_EQ(one.samples_ns.size(), 4U);
    EXPECT_EQ(one.stopped, "budget");
    EXPECT_TRUE(one.breakdown.has_value());
  }
}

/// Has seen nothing.
class BlindWatch : public ActivityWatch {
 public:
  [[nodiscard]] std::vector<ActivitySpan> finish() override { return {}; }
};

TEST(PlanBenchmark, AsksTheDeviceLastOfAllAndAboutEveryone) {
  BenchmarkRig benchmark;
  int watched = 0;
  benchmark.settings.watch_activity = [&](Stream&, Stream&) {
    ++watched;
    return std::make_unique<BlindWatch>();
  };
  const BenchmarkResult result =
      benchmark.run([&](const BenchmarkProgress&, const BenchmarkResult&) {
        EXPECT_EQ(watched, 0) << "what is recorded may slow down what comes after it";
      });
  EXPECT_EQ(watched, 1 + 3) << "compute alone, and every case";
  for (const BenchmarkCaseResult& benchmark_case : result.cases) {
    ASSERT_TRUE(benchmark_case.account.has_value());
    EXPECT_GT(benchmark_case.account->events.busy_ns, 0);
    EXPECT_EQ(benchmark_case.account->device.busy_ns, 0);
  }
}

TEST(PlanBenchmark, ADeviceThatCannotRecordIsAskedOnce) {
  BenchmarkRig benchmark;
  int asked = 0;
  benchmark.settings.watch_activity = [&](Stream&, Stream&) -> std::unique_ptr<ActivityWatch> {
    ++asked;
    throw BackendError("only administrators may record");
  };
  for (const BenchmarkCaseResult& benchmark_case : benchmark.run().cases) {
    ASSERT_TRUE(benchmark_case.account.has_value());
    EXPECT_EQ(benchmark_case.account->objection, "only administrators may record");
  }
  EXPECT_EQ(asked, 1);
}

TEST(PlanBenchmark, EachRoundRunsEveryoneOnceInARandomOrder) {
  BenchmarkRig benchmark;
  const auto order = benchmark.run().order;
  ASSERT_EQ(order.size(), 3 * 6U);
  std::set<std::vector<std::size_t>> rounds;
  for (std::size_t round = 0; round < 6; ++round) {
    std::vector<std::size_t> seen(order.begin() + static_cast<std::ptrdiff_t>(3 * round),
                                  order.begin() + static_cast<std::ptrdiff_t>(3 * round + 3));
    rounds.insert(seen);
    std::sort(seen.begin(), seen.end());
    EXPECT_EQ(seen, (std::vector<std::size_t>{0, 1, 2}));
  }
  EXPECT_GT(rounds.size(), 1U);
}

TEST(PlanBenchmark, TheOrderFollowsFromTheSeed) {
  BenchmarkRig first;
  BenchmarkRig second;
  EXPECT_EQ(first.run().order, second.run().order);
  BenchmarkRig other;
  other.settings.order_seed = 2;
  EXPECT_NE(first.run().order, other.run().order);
}

TEST(PlanBenchmark, AWrongSumGetsNoTiming) {
  BenchmarkRig benchmark;
  benchmark.communicator.loses_last = true;
  const BenchmarkResult result = benchmark.run();
  for (const BenchmarkCaseResult& benchmark_case : result.cases) {
    EXPECT_FALSE(benchmark_case.verified);
    EXPECT_NE(benchmark_case.failure.find("element"), std::string::npos);
    EXPECT_TRUE(benchmark_case.warmup_ns.empty());
    EXPECT_TRUE(benchmark_case.samples_ns.empty());
    EXPECT_FALSE(benchmark_case.breakdown.has_value());
  }
}

TEST(PlanBenchmark, AStopIsObeyedAfterTheBlockThatSawIt) {
  BenchmarkRig benchmark;
  std::size_t measured = 0;
  benchmark.settings.stop_requested = [&] { return measured >= 3; };
  const BenchmarkResult result =
      benchmark.run([&](const BenchmarkProgress& progress, const BenchmarkResult& so_far) {
        if (progress.phase == "measuring") measured = so_far.order.size();
      });
  EXPECT_TRUE(result.interrupted);
  EXPECT_EQ(result.order.size(), 4U);
  for (const BenchmarkCaseResult& benchmark_case : result.cases) {
    EXPECT_EQ(benchmark_case.stopped, "signal");
    EXPECT_FALSE(benchmark_case.breakdown.has_value());
  }
}

TEST(PlanBenchmark, ABudgetThatIsGoneStopsEverythingButKeepsWhatThereIs) {
  BenchmarkRig benchmark;
  benchmark.settings.schedule.finish_by = 1;  // long ago
  std::size_t collectives = 0;
  benchmark.communicator.before_reduce = [&] { ++collectives; };
  const BenchmarkResult result = benchmark.run();
  EXPECT_EQ(collectives, 0U) << "not even to verify a plan";
  EXPECT_TRUE(result.compute_alone_ns.empty());
  EXPECT_TRUE(result.out_of_budget);
  EXPECT_FALSE(result.interrupted);
  for (const BenchmarkCaseResult& benchmark_case : result.cases) {
    EXPECT_TRUE(benchmark_case.samples_ns.empty());
    EXPECT_EQ(benchmark_case.stopped, "budget");
  }
}

TEST(PlanBenchmark, NobodyRunsMoreIterationsThanTheMaximum) {
  BenchmarkRig benchmark;
  benchmark.settings.schedule.block = 5;
  benchmark.settings.stopping = {1e-9, 4, 7};
  for (const BenchmarkCaseResult& benchmark_case : benchmark.run().cases) {
    EXPECT_EQ(benchmark_case.samples_ns.size(), 7U);
  }
}

TEST(PlanBenchmark, CountsWhatCompressedIterationsSent) {
  BenchmarkRig benchmark;
  for (const BenchmarkCaseResult& dense : benchmark.run().cases) {
    EXPECT_FALSE(dense.messages.has_value());
  }
  SharedRankState shared(1);
  ThreadRank communicator(shared, 0);
  const auto compressor = make_host_stream_compressor(compressor_spec("fp16"));
  benchmark.replayer = std::make_unique<Replayer>(
      *benchmark.device, communicator, benchmark.compute, std::vector<Bytes>{8, 4}, Buffers::kSlice,
      Replayer::BucketHook(), Iteration{}, Compression{compressor.get()});
  for (const BenchmarkCaseResult& result : benchmark.run().cases) {
    ASSERT_TRUE(result.messages.has_value());
    const auto iterations = static_cast<std::int64_t>(result.warmup_ns.size() + 12 + 5);
    EXPECT_EQ(result.messages->iterations, iterations) << "warm-up, samples and spans";
    EXPECT_EQ(result.messages->bytes, static_cast<std::uint64_t>(iterations) * 3 * 2);
    EXPECT_EQ(result.messages->nans, 0U);
  }
}

}  // namespace
}  // namespace mergewise
