// SPDX-License-Identifier: Apache-2.0
// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/eager_host.hpp"

#include "bench/device/host/host_device.hpp"

#include <gmock/gmock.h>

namespace mergewise {
namespace {

using ::testing::ElementsAre;

// Notes the times of the host's clock that a stream is told to wait for.
class ClockTimer final : public Compute {
 public:
  explicit ClockTimer(std::vector<Nanoseconds>& waits) : waits_(waits) {}
  [[nodiscard]] std::string id() const override { return "clock"; }
  void resume(Stream& /*stream*/) override { clock_ = 0; }
  [[nodiscard]] std::size_t forward_steps() const override { return 0; }
  void forward(Stream& /*stream*/, std::size_t /*begin*/, std::size_t /*end*/) override {}
  void backward(Stream& /*stream*/, std::size_t /*tensor*/) override {}
  void hold(Stream& /*stream*/, Nanoseconds duration) override {
    waits_.push_back(clock_ += duration);
  }

 private:
  std::vector<Nanoseconds>& waits_;
  Nanoseconds clock_ = 0;
};

class EagerHostTest : public ::testing::Test {
 protected:
  void launch_backward_pass() {
    host_.launch_backward(*stream_, 0);
    host_.launch_collective();
    host_.launch_backward(*stream_, 1);
  }

  std::vector<Nanoseconds> waits_;
  std::unique_ptr<Device> device_ = make_host_device();
  std::unique_ptr<Stream> stream_ = device_->create_stream(StreamRole::kCompute);
  EagerHost host_{std::make_unique<ClockTimer>(waits_),
                  {.forward_ns = {50, 0, 50}, .backward_ns = {70, 70}, .collective_ns = 100}};
};

TEST_F(EagerHostTest, EachLaunchAddsToAClockThatStartsWithTheForwardPass) {
  for (int step = 0; step < 2; ++step) {
    waits_.clear();
    for (std::size_t layer = 0; layer < 3; ++layer) host_.launch_forward(*stream_, layer);
    launch_backward_pass();
    EXPECT_THAT(waits_, ElementsAre(50, 100, 170, 340));
  }
}

TEST_F(EagerHostTest, ABackwardPassAloneStartsWithTheLeadOfTheHost) {
  host_.set_forward_time(300);
  host_.skip_forward(*stream_);
  launch_backward_pass();
  EXPECT_THAT(waits_, ElementsAre(40));
}

TEST_F(EagerHostTest, AHostThatLimitsTheForwardPassHasNoLead) {
  host_.set_forward_time(60);
  host_.skip_forward(*stream_);
  launch_backward_pass();
  EXPECT_THAT(waits_, ElementsAre(70, 240));
}

}  // namespace
}  // namespace mergewise
