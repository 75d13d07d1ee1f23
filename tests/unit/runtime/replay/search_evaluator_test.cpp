// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/search_evaluator.hpp"

#include "bench/plan/timeline.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/strategies/registry.hpp"
#include "tests/unit/runtime/replay/fakes.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <cstring>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {
namespace {

// A model of three tensors on one rank that pretends to be the first of two.
struct Track {
  Track() {
    replayer =
        std::make_unique<Replayer>(*device, communicator, compute, std::vector<Bytes>{8, 4, 4},
                                   Buffers::kSlice, Replayer::BucketHook());
    communicator.gradients = as_floats(replayer->send_buffer());
    settings.schedule.block = 2;
    settings.hash_of = [](const MergePlan&) { return std::uint64_t{1}; };
    // No real time is implausible by such a prediction.
    settings.predict = [](const MergePlan& plan) { return plan.groups.size() == 1 ? 1 : 1e12; };
  }
  SearchEvaluator make() {
    return {*control, replayer.get(), plan_from_ends("test", {3}), settings};
  }
  std::unique_ptr<ControlPlane> control = alone();
  std::unique_ptr<Device> device = make_host_device();
  Log log;
  LoggingCompute compute{nullptr};
  EmulatedRanks communicator{2, &log, {2, 1, 1}};
  std::unique_ptr<Replayer> replayer;
  EvaluatorSettings settings;
};

TEST(SearchEvaluator, RunsFiveBlocksOfAShortCandidateAndRecordsIt) {
  Track track;
  SearchEvaluator evaluator = track.make();
  EXPECT_GT(evaluator.noise(), 0);
  const std::size_t before = track.log.entries().size();
  EXPECT_TRUE(std::isfinite(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_EQ(track.log.entries().size() - before, 5 * 2 * 2U) << "blocks, steps and buckets";
  ASSERT_EQ(evaluator.probes().size(), 1U);
  EXPECT_EQ(evaluator.probes()[0].ends, (std::vector<std::size_t>{1, 3}));
  EXPECT_FALSE(evaluator.out_of_budget());
}

TEST(SearchEvaluator, TheReferenceIsNotMeasuredAgain) {
  Track track;
  SearchEvaluator evaluator = track.make();
  (void)evaluator.noise();
  const std::size_t before = track.log.entries().size();
  EXPECT_GT(evaluator.time(plan_from_ends("other name", {3})), 0);
  EXPECT_EQ(track.log.entries().size(), before);
  EXPECT_EQ(evaluator.probes().size(), 1U);
}

TEST(SearchEvaluator, WithoutTimeAPlanIsUnknown) {
  Track track;
  track.settings.schedule.finish_by = 1;  // long ago
  SearchEvaluator evaluator = track.make();
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_TRUE(evaluator.out_of_budget());
  EXPECT_TRUE(evaluator.probes().empty());
  EXPECT_TRUE(track.log.entries().empty()) << "nothing was replayed";
}

TEST(SearchEvaluator, AStopEndsTheMeasuring) {
  Track track;
  bool stop = false;
  track.settings.stop_requested = [&] { return stop; };
  SearchEvaluator evaluator = track.make();
  (void)evaluator.noise();
  stop = true;
  (void)evaluator.time(plan_from_ends("test", {1, 3}));
  EXPECT_TRUE(evaluator.interrupted());
  const std::size_t before = track.log.entries().size();
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {2, 3}))));
  EXPECT_EQ(track.log.entries().size(), before);
}

TEST(SearchEvaluator, AStopEndsAProbeBeforeItsNextBlock) {
  Track track;
  std::size_t stop_at = 1000;
  track.settings.stop_requested = [&] { return track.log.entries().size() >= stop_at; };
  SearchEvaluator evaluator = track.make();
  (void)evaluator.noise();
  const std::size_t before = track.log.entries().size();
  stop_at = before + 1;
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_EQ(track.log.entries().size(), before + 2 * 2U);
  EXPECT_TRUE(evaluator.probes().empty());
}

TEST(SearchEvaluator, AStopEndsTheReferencesOwnRounds) {
  Track track;
  track.settings.stop_requested = [&] { return track.log.entries().size() >= 2; };
  SearchEvaluator evaluator = track.make();
  EXPECT_EQ(evaluator.noise(), 0);
  EXPECT_EQ(track.log.entries().size(), 1 + 2U) << "a first step, and one block of two";
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {3}))));
}

// A single rank whose budget is what the test says.
class Budgeted : public ControlPlane {
 public:
  explicit Budgeted(const Nanoseconds& left) : left_(left) {}
  [[nodiscard]] int rank() const override { return 0; }
  [[nodiscard]] int size() const override { return 1; }
  [[nodiscard]] std::string local_address() const override { return ""; }
  [[nodiscard]] bool single_host() const override { return true; }
  [[nodiscard]] const std::vector<std::string>& hosts() const override { return hosts_; }
  void barrier() override {}
  // In what Lockstep exchanges, the second number is what is left; hashes are one number alone.
  std::vector<std::string> gather(std::string_view mine) override {
    std::string all(mine);
    if (all.size() >= 2 * sizeof left_)
      std::memcpy(all.data() + sizeof left_, &left_, sizeof left_);
    return {all};
  }
  std::vector<std::string> all_gather(std::string_view mine) override {
    return {std::string(mine)};
  }
  std::string broadcast(std::string_view mine) override { return std::string(mine); }
  void set(const std::string&, std::string_view) override {}
  std::string get(const std::string&) override { return ""; }
  void set_phase(std::string_view) override {}
  void set_bucket(std::int64_t) override {}
  RankFailure report_failure(const std::string& message) override { return {.message = message}; }
  ClockSample sample_clock() override { return {}; }

 private:
  const Nanoseconds& left_;
  std::vector<std::string> hosts_{"here"};
};

TEST(SearchEvaluator, ABudgetThatEndsInAProbeEndsIt) {
  Track track;
  Nanoseconds left = 1e15;
  track.control = std::make_unique<Budgeted>(left);
  SearchEvaluator evaluator = track.make();
  (void)evaluator.noise();
  ASSERT_FALSE(evaluator.out_of_budget());
  const std::size_t before = track.log.entries().size();
  track.communicator.before_reduce = [&] { left = -1; };
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_EQ(track.log.entries().size(), before + 2 * 2) << "one block only";
  EXPECT_TRUE(evaluator.out_of_budget());
}

// A single rank whose steps take the times that the test says.
class ScriptedSteps : public Budgeted {
 public:
  ScriptedSteps() : Budgeted(kLeft) {}
  std::vector<std::string> gather(std::string_view mine) override {
    std::string all = Budgeted::gather(mine).front();
    // A block has a header of two numbers, and one for its step if this rank has a replayer.
    if (all.size() < 2 * sizeof(double)) return {all};
    ++count;
    return {all.substr(0, 2 * sizeof(double)) + to_bytes(std::vector<double>{next()})};
  }

  std::function<Nanoseconds()> next = [] { return 1e9; };
  int count = 0;

 private:
  static constexpr Nanoseconds kLeft = 1e15;
};

// The reference takes a second, and is predicted right.
struct ScriptedTrack : Track {
  ScriptedTrack() {
    auto scripted = std::make_unique<ScriptedSteps>();
    steps = scripted.get();
    control = std::move(scripted);
    settings.schedule.block = 1;
    settings.predict = [](const MergePlan&) { return 1e9; };
  }
  ScriptedSteps* steps;
};

// Returns the time of a candidate whose steps take these seconds, and how many of them it ran.
std::pair<double, int> timed_as(const std::vector<double>& seconds) {
  ScriptedTrack track;
  SearchEvaluator evaluator = track.make();
  static_cast<void>(evaluator.noise());
  track.steps->count = 0;
  track.steps->next = [&] { return 1e9 * seconds.at(track.steps->count - 1); };
  const Nanoseconds time = evaluator.time(plan_from_ends("test", {1, 3}));
  return {time / 1e9, track.steps->count};
}

TEST(SearchEvaluator, TimesALongCandidateAgainOnlyWhileItIsImplausible) {
  EXPECT_EQ(timed_as({0.5}), std::pair(0.5, 1));
  EXPECT_EQ(timed_as({1.03125}), std::pair(1.03125, 1));
  EXPECT_EQ(timed_as({3, 1.25, 1}), std::pair(1.0, 3)) << "two pauses";
  EXPECT_EQ(timed_as({2, 1.5, 2, 2}), std::pair(1.5, 4)) << "a wrong prediction";
}

TEST(SearchEvaluator, APauseDoesNotLengthenTheReference) {
  ScriptedTrack track;
  track.steps->next = [&] { return track.steps->count == 1 ? 2e9 : 1e9; };
  SearchEvaluator evaluator = track.make();
  EXPECT_EQ(evaluator.time(plan_from_ends("test", {3})), 1e9);
  EXPECT_LT(evaluator.noise(), 0.001);
  EXPECT_EQ(track.steps->count, 3);
}

TEST(SearchEvaluator, ACandidateRunsNoForwardPassButCountsItsTime) {
  ScriptedTrack track;
  Log passes;
  LoggingCompute compute{&passes};
  track.replayer = std::make_unique<Replayer>(*track.device, track.communicator, compute,
                                              std::vector<Bytes>{8, 4, 4}, Buffers::kSlice,
                                              Replayer::BucketHook());
  track.communicator.gradients = as_floats(track.replayer->send_buffer());
  track.settings.earlier_passes_ns = 5e8;
  EXPECT_EQ(track.make().time(plan_from_ends("test", {1, 3})), 1.5e9);
  EXPECT_THAT(passes.entries(), testing::Contains(testing::StartsWith("b")));
  EXPECT_THAT(passes.entries(), testing::Not(testing::Contains(testing::StartsWith("f"))));
  track.replayer.reset();
}

TEST(SearchEvaluator, EachCandidateIsReportedAgainstTheReference) {
  ScriptedTrack track;
  std::vector<double> reported;
  track.settings.observe = [&](double relative) { reported.push_back(relative); };
  SearchEvaluator evaluator = track.make();
  static_cast<void>(evaluator.time(plan_from_ends("test", {3})));
  track.steps->next = [] { return 0.75e9; };
  static_cast<void>(evaluator.time(plan_from_ends("test", {1, 3})));
  static_cast<void>(evaluator.time(plan_from_ends("test", {2, 3})));
  EXPECT_THAT(reported, testing::ElementsAre(0.75, 0.75));
}

TEST(SearchEvaluator, WithoutABudgetTheLimitEndsALongSearch) {
  ScriptedTrack track;
  track.settings.limit_ns = 0;
  track.settings.sure_candidates = 1;
  SearchEvaluator evaluator = track.make();
  static_cast<void>(evaluator.time(plan_from_ends("test", {3})));
  EXPECT_TRUE(std::isfinite(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_FALSE(evaluator.out_of_budget());
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {2, 3}))));
  EXPECT_TRUE(evaluator.out_of_budget());
}

// MergeComp searches a model of 160 equal tensors, whose gradients take as long to send as to
// compute. Returns the mean loss against the best boundary.
double mean_loss_of_a_search(double noise, double paused_share) {
  constexpr std::size_t kEqualTensors = 160;
  constexpr int kSearches = 200;
  Profile profile;
  profile.forward_ns = 80e6;
  profile.tensors.resize(kEqualTensors);
  for (ProfileTensor& tensor : profile.tensors) {
    tensor.bytes = 4;
    tensor.backward_ns = 1e6;
  }
  profile.all_reduce.emplace().isolated = LinearCost{5e5, 0.25e6};
  const TimeModel model(profile);
  Nanoseconds best = predict_iteration(model, std::vector{kEqualTensors});
  for (std::size_t end = 1; end < kEqualTensors; ++end)
    best = std::min(best, predict_iteration(model, std::vector{end, kEqualTensors}));
  std::mt19937 random(1);
  const auto uniform = [&] { return static_cast<double>(random()) / std::mt19937::max(); };
  struct Asking final : PlanEvaluator {
    explicit Asking(SearchEvaluator& own) : timed(own) {}
    Nanoseconds iteration(const std::vector<std::size_t>& ends) override {
      return timed.time(plan_from_ends("test", ends));
    }
    [[nodiscard]] double noise() const override { return timed.noise(); }
    SearchEvaluator& timed;
  };
  double losses = 0;
  for (int search = 0; search < kSearches; ++search) {
    ScriptedSteps steps;
    Nanoseconds true_ns = 0;
    EvaluatorSettings settings;
    settings.schedule.block = 1;
    settings.hash_of = [&](const MergePlan& plan) {
      true_ns = predict_iteration(model, plan);
      return std::uint64_t{1};
    };
    settings.predict = [&](const MergePlan& plan) {
      const double error = 0.02 * std::sin(search + static_cast<double>(plan.ends()[0]) / 32);
      return (0.9 + error) * predict_iteration(model, plan);
    };
    steps.next = [&] {
      const Nanoseconds pause = uniform() < paused_share ? 30e6 + 170e6 * uniform() : 0;
      return true_ns * (1 + noise * (2 * uniform() - 1)) + pause;
    };
    SearchEvaluator timed(steps, nullptr, plan_from_ends("test", {kEqualTensors}), settings);
    Asking evaluator(timed);
    const MergePlan found = make_strategy("mergecomp")->search(model, {}, evaluator);
    losses += predict_iteration(model, found) / best - 1;
  }
  return losses / kSearches;
}

TEST(SearchEvaluator, LeadsASearchToWithinAPercentOfTheBestBoundaryDespitePauses) {
  for (const double paused_share : {0.0, 0.1, 0.3}) {
    const double loss = mean_loss_of_a_search(0.02, paused_share);
    RecordProperty(fmt::format("loss_with_{}_paused", paused_share), fmt::format("{}", loss));
    EXPECT_LT(loss, 0.01) << paused_share;
  }
}

}  // namespace
}  // namespace mergewise
