// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/overlap_check.hpp"

#include "bench/core/error.hpp"
#include "tests/unit/runtime/replay/fakes.hpp"
#include "tests/unit/runtime/replay/thread_ranks.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

namespace mergewise {
namespace {

using testing::DoubleNear;
using testing::HasSubstr;

constexpr Stamp kUs = 1000;

// 100 us of backward work, packing until 120; the collective runs from 60 to 160.
IterationStamps iteration_from(Stamp begin) {
  const auto span = [begin](Lane lane, Activity activity, Stamp from, Stamp to) {
    return StampedSpan{lane, activity, 0, begin + from * kUs, begin + to * kUs};
  };
  return {begin,
          begin + 200 * kUs,
          {span(Lane::kCompute, Activity::kBackward, 0, 100),
           span(Lane::kCompute, Activity::kPack, 100, 120),
           span(Lane::kCommunication, Activity::kTransfer, 60, 160)}};
}

ActivitySpan ran(StreamRole role, Stamp from, Stamp to) { return {role, from * kUs, to * kUs}; }

TEST(OverlapByEvents, IsCommunicationBesideWorkAndWithout) {
  const Overlap overlap = overlap_by_events({iteration_from(0)});
  EXPECT_EQ(overlap.iteration_ns, 200e3);
  EXPECT_EQ(overlap.compute_ns, 100e3);
  EXPECT_EQ(overlap.busy_ns, 100e3);
  EXPECT_EQ(overlap.exposed_ns, 40e3) << "packing hides 20 us";
  EXPECT_EQ(overlap.hidden_ns(), 60e3);
}

TEST(OverlapByEvents, LeavesOutTheFirstOfSeveralIterations) {
  IterationStamps cold = iteration_from(0);
  cold.end += 500 * kUs;
  EXPECT_EQ(overlap_by_events({cold, iteration_from(kUs)}).iteration_ns, 200e3);
}

TEST(OverlapByDevice, PackingHidesButIsNoPassAndShortGapsAreWork) {
  const Overlap overlap = overlap_by_device(
      {iteration_from(0)},
      {ran(StreamRole::kCompute, 1, 50), ran(StreamRole::kCompute, 55, 99),
       ran(StreamRole::kCompute, 99, 119), ran(StreamRole::kCommunication, 62, 160)});
  EXPECT_EQ(overlap.compute_ns, 98e3);
  EXPECT_EQ(overlap.busy_ns, 98e3);
  EXPECT_EQ(overlap.exposed_ns, 41e3);
}

TEST(OverlapByDevice, KnowsALongGapAndWhatIsOfAnotherIteration) {
  const Overlap overlap = overlap_by_device(
      {iteration_from(0)}, {ran(StreamRole::kCompute, 0, 50), ran(StreamRole::kCompute, 56, 99),
                            ran(StreamRole::kCompute, 250, 300)});
  EXPECT_EQ(overlap.compute_ns, 93e3);
  EXPECT_EQ(overlap.busy_ns, 0);
}

/// An observation of 1 ms of communication of which so much is hidden, by each account.
Observation observation(Nanoseconds device_hidden, Nanoseconds events_hidden) {
  return {{2e6, 1.2e6, 1e6, 1e6 - device_hidden}, {2e6, 1.2e6, 1e6, 1e6 - events_hidden}, ""};
}
const Observation kAlone{{1e6, 1e6, 0, 0}, {1e6, 1e6, 0, 0}, ""};

Breakdown hidden_before(Nanoseconds hidden) {
  Breakdown before;
  before.hidden_ns = hidden;
  return before;
}

TEST(Account, AgreesToTwoPercentOrFiveMicrosecondsAGroup) {
  const auto objection = [](Nanoseconds device, std::size_t groups) {
    return account_of(observation(device, 5e5), kAlone, hidden_before(5e5), groups).objection;
  };
  EXPECT_EQ(objection(5.2e5, 1), "");
  EXPECT_THAT(objection(5.21e5, 1), HasSubstr("521.0 us of 1.0 ms hidden by the records"));
  EXPECT_EQ(objection(5.5e5, 10), "");
  EXPECT_NE(objection(5.51e5, 10), "");
}

TEST(Account, IsRefusedWhenRecordingMovesTheOverlap) {
  const Account account = account_of(observation(5e5, 5e5), kAlone, hidden_before(5.3e5), 1);
  EXPECT_THAT(account.objection, HasSubstr("530.0 us of communication were hidden before"));
  EXPECT_THAT(account.tax_ns.value(), DoubleNear(2e5, 1));
}

/// Records that the first forward step ran, in each iteration the whole time.
class StubWatch : public ActivityWatch {
 public:
  [[nodiscard]] std::vector<ActivitySpan> finish() override {
    return {{StreamRole::kCompute, begin_, now()}};
  }

 private:
  Stamp begin_ = now();
};

Observation observed_by(const WatchActivity& watch) {
  const auto control = alone();
  const auto device = make_host_device();
  LoggingCompute compute{nullptr};
  EmulatedRanks communicator{2, nullptr, {2, 1}};
  Replayer replayer(*device, communicator, compute, {8, 4}, Buffers::kSlice,
                    Replayer::BucketHook());
  Lockstep ranks(*control, &replayer, {}, {});
  PreparedPlan plan = replayer.prepare(plan_from_ends("a", {2}));
  return observe(ranks, watch, plan, 3);
}

TEST(Observe, AsksTheDeviceAboutTheSameIterations) {
  const Observation observation =
      observed_by([](Stream&, Stream&) { return std::make_unique<StubWatch>(); });
  EXPECT_EQ(observation.failure, "");
  EXPECT_GT(observation.device.iteration_ns, 0);
  EXPECT_EQ(observation.device.iteration_ns, observation.events.iteration_ns);
  EXPECT_NEAR(observation.device.compute_ns, observation.device.iteration_ns, 1);
  EXPECT_GT(observation.events.busy_ns, 0);
}

TEST(Observe, SaysWhyNothingCouldBeRecorded) {
  const Observation observation =
      observed_by([](Stream&, Stream&) -> std::unique_ptr<ActivityWatch> {
        throw BackendError("a profiler is attached");
      });
  EXPECT_EQ(observation.failure, "a profiler is attached");
  EXPECT_EQ(account_of(observation, observation, {}, 1).objection, "a profiler is attached");
}

}  // namespace
}  // namespace mergewise
