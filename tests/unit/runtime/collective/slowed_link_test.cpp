// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/slowed_link.hpp"

#include "tests/unit/runtime/replay/fakes.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise {
namespace {

using ::testing::ElementsAre;

class SlowedLinkTest : public ::testing::Test {
 protected:
  ~SlowedLinkTest() override { stream_->synchronize(); }

  std::vector<float> data_ = std::vector<float>(400);
  std::unique_ptr<Device> device_ = make_host_device();
  std::unique_ptr<Stream> stream_ = device_->create_stream(StreamRole::kCommunication);
  EmulatedRanks inner_{4, nullptr, {}};
  std::vector<Stamp> waits_;
  std::unique_ptr<Communicator> link_ = make_slowed_link(
      inner_, {1000, 2},
      [this](Stream&, const CollectiveWait& wait) { waits_.push_back(wait.time()); });
};

TEST_F(SlowedLinkTest, WaitsForTheBytesThatARingSends) {
  link_->all_reduce(data_.data(), 100, *stream_);
  link_->reduce_scatter(data_.data(), 100, *stream_);
  link_->all_gather(data_.data(), 100, *stream_);
  link_->all_reduce(data_.data(), 0, *stream_);
  EXPECT_THAT(waits_, ElementsAre(1000 + 2 * 600, 1000 + 2 * 300, 1000 + 2 * 300));
}

TEST_F(SlowedLinkTest, AGroupOfCollectivesWaitsOnceAfterItsLaunch) {
  link_->group_begin();
  link_->all_reduce(data_.data(), 100, *stream_);
  link_->all_reduce(data_.data() + 100, 100, *stream_);
  EXPECT_TRUE(waits_.empty());
  link_->group_end();
  EXPECT_THAT(waits_, ElementsAre(1000 + 2 * 1200));
}

}  // namespace
}  // namespace mergewise
