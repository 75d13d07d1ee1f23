// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/activity/activity_recorder.hpp"

#include "bench/core/error.hpp"
#include "tests/emulation/mocks/cupti/fake_cupti.hpp"

#include <gmock/gmock.h>

#include <string>

namespace mergewise {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr auto kKernel = CUPTI_ACTIVITY_KIND_CONCURRENT_KERNEL;

// Streams are only told apart, so any address does.
CUstream stream_at(std::uintptr_t address) { return reinterpret_cast<CUstream>(address); }

class ActivityRecorderTest : public ::testing::Test {
 protected:
  ActivityRecorderTest() { fake_cupti::reset(); }

  CUstream_st* const compute_ = stream_at(16);
  CUstream_st* const communication_ = stream_at(32);
  const std::vector<ObservedStream> streams_{{compute_, StreamRole::kCompute},
                                             {communication_, StreamRole::kCommunication}};
};

TEST_F(ActivityRecorderTest, GivesKernelsCopiesAndFillsOfItsStreams) {
  ActivityRecorder recorder(streams_);
  fake_cupti::run(kKernel, compute_, 10, 20);
  fake_cupti::run(CUPTI_ACTIVITY_KIND_MEMCPY, compute_, 20, 25);
  fake_cupti::run(CUPTI_ACTIVITY_KIND_MEMSET, compute_, 25, 30);
  fake_cupti::run(kKernel, stream_at(48), 5, 50);
  fake_cupti::run(kKernel, communication_, 15, 45);
  fake_cupti::run(CUPTI_ACTIVITY_KIND_MEMCPY2, communication_, 45, 48);
  EXPECT_THAT(recorder.finish(), ElementsAre(ActivitySpan{StreamRole::kCompute, 10, 20},
                                             ActivitySpan{StreamRole::kCompute, 20, 25},
                                             ActivitySpan{StreamRole::kCompute, 25, 30},
                                             ActivitySpan{StreamRole::kCommunication, 15, 45},
                                             ActivitySpan{StreamRole::kCommunication, 45, 48}));
  EXPECT_EQ(fake_cupti::lent(), 0);
}

TEST_F(ActivityRecorderTest, GetsItsTimesByTheClockOfNow) {
  const ActivityRecorder recorder(streams_);
  const Stamp before = now();
  const Stamp told = fake_cupti::clock();
  EXPECT_LE(before, told);
  EXPECT_LE(told, now());
}

TEST_F(ActivityRecorderTest, LeavesNothingToTheNextOne) {
  {
    const ActivityRecorder unfinished(streams_);
    fake_cupti::run(kKernel, compute_, 10, 20);
  }
  EXPECT_THAT(fake_cupti::enabled(), IsEmpty());
  EXPECT_THAT(ActivityRecorder(streams_).finish(), IsEmpty());
}

TEST_F(ActivityRecorderTest, RefusesToLeaveOutWhatCuptiDropped) {
  ActivityRecorder recorder(streams_);
  fake_cupti::drop(2);
  EXPECT_THROW((void)recorder.finish(), BackendError);
}

TEST_F(ActivityRecorderTest, RefusesUnreadableRecords) {
  ActivityRecorder recorder(streams_);
  fake_cupti::run(kKernel, compute_, 10, 20);
  fake_cupti::spoil();
  EXPECT_THROW((void)recorder.finish(), BackendError);
}

// Each call in turn, until none is left to fail.
TEST_F(ActivityRecorderTest, TellsWhichCallFailedAndStopsRecording) {
  for (int n = 1;; ++n) {
    fake_cupti::reset();
    fake_cupti::fail_call(n);
    std::string message;
    try {
      ActivityRecorder recorder(streams_);
      fake_cupti::run(kKernel, compute_, 10, 20);
      (void)recorder.finish();
      fake_cupti::fail_call(0);
    } catch (const BackendError& error) {
      message = error.what();
    }
    if (!fake_cupti::has_failed()) {
      EXPECT_GT(n, 8);
      break;
    }
    EXPECT_THAT(message, HasSubstr("failed: CUPTI_ERROR_INSUFFICIENT_PRIVILEGES"));
    EXPECT_THAT(message, HasSubstr("cupti"));
    EXPECT_THAT(fake_cupti::enabled(), IsEmpty());
    EXPECT_EQ(fake_cupti::lent(), 0);
  }
}

}  // namespace
}  // namespace mergewise
