// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/search_evaluator.hpp"

#include "bench/runtime/replay/exchange.hpp"
#include "tests/unit/runtime/replay/fakes.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <cstring>
#include <memory>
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
    settings.rounds = 2;  // Further rounds would depend on the times.
  }
  PairedEvaluator make() {
    return {*control, replayer.get(), plan_from_ends("test", {3}),
            [](const MergePlan&) { return std::uint64_t{1}; }, settings};
  }
  std::unique_ptr<ControlPlane> control = alone();
  std::unique_ptr<Device> device = make_host_device();
  Log log;
  LoggingCompute compute{nullptr};
  EmulatedRanks communicator{2, &log, {2, 1, 1}};
  std::unique_ptr<Replayer> replayer;
  EvaluatorSettings settings;
};

TEST(PairedEvaluator, ReplaysEveryProbeBesideTheIncumbentAndRecordsIt) {
  Track track;
  PairedEvaluator evaluator = track.make();
  EXPECT_GE(evaluator.noise(), 0);
  const std::size_t before = track.log.entries().size();
  EXPECT_TRUE(std::isfinite(evaluator.time(plan_from_ends("test", {1, 3}))));
  const auto entries = track.log.entries();
  // Of the groups' 2 elements: verified, two of warm-up, then two rounds of two iterations; those
  // of the incumbent's 4 elements in turn.
  EXPECT_EQ(entries.size() - before, 2 * (1 + 2 + 2 * 2) + 2 * 2U);
  ASSERT_EQ(evaluator.probes().size(), 1U);
  EXPECT_EQ(evaluator.probes()[0].ends, (std::vector<std::size_t>{1, 3}));
  EXPECT_FALSE(evaluator.out_of_budget());
}

TEST(PairedEvaluator, BlocksTakeTurnsAndWhoeverBeginsARoundEndedTheOneBefore) {
  Track track;
  PairedEvaluator evaluator = track.make();
  (void)evaluator.noise();
  const std::size_t before = track.log.entries().size();
  (void)evaluator.time(plan_from_ends("test", {1, 3}));
  std::string rounds;
  const auto entries = track.log.entries();
  // After one iteration of two groups to verify, and two to warm up.
  for (std::size_t i = before + 3 * 2; i < entries.size(); ++i) {
    rounds += entries[i] == "r4" ? 'i' : 'p';
  }
  EXPECT_EQ(rounds, "iippppppppii");
}

TEST(PairedEvaluator, TheIncumbentsOwnPlanIsNotMeasuredAgain) {
  Track track;
  PairedEvaluator evaluator = track.make();
  (void)evaluator.noise();
  const std::size_t before = track.log.entries().size();
  EXPECT_GT(evaluator.time(plan_from_ends("other name", {3})), 0);
  EXPECT_EQ(track.log.entries().size(), before);
  EXPECT_EQ(evaluator.probes().size(), 1U);
}

TEST(PairedEvaluator, WithoutTimeAPlanIsUnknown) {
  Track track;
  track.settings.schedule.finish_by = 1;  // long ago
  PairedEvaluator evaluator = track.make();
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_TRUE(evaluator.out_of_budget());
  EXPECT_TRUE(evaluator.probes().empty());
  EXPECT_TRUE(track.log.entries().empty()) << "nothing was replayed";
}

TEST(PairedEvaluator, AStopEndsTheMeasuring) {
  Track track;
  bool stop = false;
  track.settings.stop_requested = [&] { return stop; };
  PairedEvaluator evaluator = track.make();
  (void)evaluator.noise();
  stop = true;
  (void)evaluator.time(plan_from_ends("test", {1, 3}));
  EXPECT_TRUE(evaluator.interrupted());
  const std::size_t before = track.log.entries().size();
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {2, 3}))));
  EXPECT_EQ(track.log.entries().size(), before);
}

TEST(PairedEvaluator, AStopEndsAProbeBeforeItsNextBlock) {
  Track track;
  std::size_t stop_at = 1000;
  track.settings.stop_requested = [&] { return track.log.entries().size() >= stop_at; };
  PairedEvaluator evaluator = track.make();
  (void)evaluator.noise();
  // Verified and warmed up in three iterations of two groups; the stop comes in the first block.
  const std::size_t before = track.log.entries().size();
  stop_at = before + 3 * 2 + 1;
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_EQ(track.log.entries().size(), before + 3 * 2 + 2U);
  EXPECT_TRUE(evaluator.probes().empty());
}

TEST(PairedEvaluator, AStopEndsTheReferencesOwnRounds) {
  Track track;
  track.settings.stop_requested = [&] { return track.log.entries().size() >= 2; };
  PairedEvaluator evaluator = track.make();
  EXPECT_EQ(evaluator.noise(), 0);
  EXPECT_EQ(track.log.entries().size(), 1 + 2U) << "verified, and one block of two iterations";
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

TEST(PairedEvaluator, ABudgetThatEndsInAProbeEndsIt) {
  Track track;
  Nanoseconds left = 1e15;
  track.control = std::make_unique<Budgeted>(left);
  PairedEvaluator evaluator = track.make();
  (void)evaluator.noise();
  ASSERT_FALSE(evaluator.out_of_budget());
  const std::size_t before = track.log.entries().size();
  track.communicator.before_reduce = [&] { left = -1; };
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_EQ(track.log.entries().size(), before + 2) << "verified only";
  EXPECT_TRUE(evaluator.out_of_budget());
}

// A single rank whose steps take the times that the test says, by their number of buckets.
class ScriptedSteps : public Budgeted {
 public:
  explicit ScriptedSteps(const Log& log) : Budgeted(kLeft), log_(log) {}
  std::vector<std::string> gather(std::string_view mine) override {
    std::string all = Budgeted::gather(mine).front();
    const bool is_block = all.size() == (2 + kBlock) * sizeof(double);
    if (!is_block) return {all};
    const bool is_one_bucket = log_.entries().back() == "r4";
    const Nanoseconds time = is_one_bucket ? kOneBucket : two_buckets();
    return {all.substr(0, 2 * sizeof(double)) + to_bytes(std::vector<double>(kBlock, time))};
  }

  static constexpr std::size_t kBlock = 3;
  static constexpr Nanoseconds kOneBucket = 1e6;
  std::function<Nanoseconds()> two_buckets = [] { return kOneBucket; };

 private:
  static constexpr Nanoseconds kLeft = 1e15;
  const Log& log_;
};

struct ScriptedTrack : Track {
  ScriptedTrack() {
    auto scripted = std::make_unique<ScriptedSteps>(log);
    steps = scripted.get();
    control = std::move(scripted);
    settings.schedule.block = ScriptedSteps::kBlock;
    settings.rounds = EvaluatorSettings().rounds;
  }
  ScriptedSteps* steps;
};

TEST(PairedEvaluator, OnlyACandidateWithinTheNoiseGetsAllRounds) {
  const auto rounds_of = [](std::vector<double> relative) {
    ScriptedTrack track;
    std::size_t rounds = 0;
    track.steps->two_buckets = [&] { return ScriptedSteps::kOneBucket * relative.at(rounds++); };
    static_cast<void>(track.make().time(plan_from_ends("test", {1, 3})));
    return rounds;
  };
  EXPECT_EQ(rounds_of({0.8, 0.8, 0.8, 0.8}), 2U);
  EXPECT_EQ(rounds_of({1.2, 1.2, 1.2, 1.2}), 2U);
  EXPECT_EQ(rounds_of({1, 1, 1, 1}), 4U);
  EXPECT_EQ(rounds_of({3, 0.8, 0.8, 0.8}), 4U) << "a pause spoiled the first round";
}

TEST(PairedEvaluator, EachCandidateIsReportedAgainstTheReference) {
  ScriptedTrack track;
  std::vector<double> reported;
  track.settings.observe = [&](double relative) { reported.push_back(relative); };
  track.steps->two_buckets = [] { return 0.75 * ScriptedSteps::kOneBucket; };
  PairedEvaluator evaluator = track.make();
  static_cast<void>(evaluator.time(plan_from_ends("test", {3})));
  static_cast<void>(evaluator.time(plan_from_ends("test", {1, 3})));
  static_cast<void>(evaluator.time(plan_from_ends("test", {2, 3})));
  EXPECT_THAT(reported, testing::ElementsAre(0.75, 0.75));
}

TEST(PairedEvaluator, WithoutABudgetTheLimitEndsALongSearch) {
  ScriptedTrack track;
  track.settings.limit_ns = 0;
  track.settings.sure_candidates = 1;
  PairedEvaluator evaluator = track.make();
  static_cast<void>(evaluator.time(plan_from_ends("test", {3})));
  EXPECT_TRUE(std::isfinite(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_FALSE(evaluator.out_of_budget());
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {2, 3}))));
  EXPECT_TRUE(evaluator.out_of_budget());
}

TEST(PairedEvaluator, AProbeWithWrongSumsIsUnknown) {
  Track track;
  PairedEvaluator evaluator = track.make();
  (void)evaluator.noise();
  track.communicator.loses_last = true;
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {1, 3}))));
}

TEST(PairedEvaluator, WrongSumsAreToldAndEndTheSearch) {
  Track track;
  PairedEvaluator evaluator = track.make();
  (void)evaluator.noise();
  EXPECT_EQ(evaluator.failure(), "");
  track.communicator.loses_last = true;
  (void)evaluator.time(plan_from_ends("test", {1, 3}));
  EXPECT_THAT(evaluator.failure(), testing::AllOf(testing::HasSubstr("with 2 buckets,"),
                                                  testing::HasSubstr("loses gradients")));
  const std::size_t before = track.log.entries().size();
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {2, 3}))));
  EXPECT_EQ(track.log.entries().size(), before);
}

TEST(PairedEvaluator, WrongSumsOfTheReferenceAreTold) {
  Track track;
  track.communicator.loses_last = true;
  PairedEvaluator evaluator = track.make();
  EXPECT_TRUE(std::isinf(evaluator.time(plan_from_ends("test", {1, 3}))));
  EXPECT_THAT(evaluator.failure(), testing::HasSubstr("with 1 bucket,"));
}

}  // namespace
}  // namespace mergewise
