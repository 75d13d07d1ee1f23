// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/activity/activity_spans.hpp"

#include "bench/core/error.hpp"

#include <gmock/gmock.h>

namespace mergewise {
namespace {

using ::testing::ElementsAre;

const std::map<std::uint32_t, StreamRole> kRoles{{7, StreamRole::kCompute},
                                                 {9, StreamRole::kCommunication}};

TEST(ActivitySpans, TakeTheRoleOfTheirStreamAndLieInOrder) {
  EXPECT_THAT(activity_spans({{9, 15, 30}, {7, 20, 40}, {7, 10, 20}}, kRoles),
              ElementsAre(ActivitySpan{StreamRole::kCompute, 10, 20},
                          ActivitySpan{StreamRole::kCompute, 20, 40},
                          ActivitySpan{StreamRole::kCommunication, 15, 30}));
}

TEST(ActivitySpans, LeaveOutOtherStreamsTimedOrNot) {
  EXPECT_THAT(activity_spans({{8, 10, 20}, {8, 0, 0}}, kRoles), ElementsAre());
}

TEST(ActivitySpans, RefuseARecordWithoutTimes) {
  EXPECT_THROW((void)activity_spans({{7, 10, 20}, {7, 0, 0}}, kRoles), BackendError);
}

}  // namespace
}  // namespace mergewise
