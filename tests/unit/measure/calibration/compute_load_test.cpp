// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/compute_load.hpp"

#include "bench/core/error.hpp"
#include "bench/device/host/host_device.hpp"
#include "kernels/compute/background_load.hpp"
#include "kernels/compute/gemm_compute.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <utility>

namespace mergewise {
namespace {

using ::testing::HasSubstr;

std::unique_ptr<Compute> make_real_compute() {
  const BackgroundLoad work = background_load();
  return make_gemm_compute(work.layers, work.backward_layers);
}

// A host whose streams count what is enqueued, and refuse it from some task on.
class CountingDevice : public Device {
 public:
  explicit CountingDevice(int accepted) : left_(accepted) {}
  [[nodiscard]] std::string id() const override { return host_->id(); }
  [[nodiscard]] std::string description() const override { return host_->description(); }
  [[nodiscard]] std::unique_ptr<Stream> create_stream(StreamRole role) override {
    return std::make_unique<CountingStream>(host_->create_stream(role), left_);
  }
  [[nodiscard]] std::unique_ptr<Event> create_event(EventUse use) override {
    return host_->create_event(use);
  }
  [[nodiscard]] std::unique_ptr<Buffer> allocate(Bytes size) override {
    return host_->allocate(size);
  }
  void hold(Stream&, Event&, Nanoseconds) override {}
  void copy(Stream&, const std::byte*, std::byte*, Bytes) override {}
  void upload(const std::byte*, std::byte*, Bytes) override {}
  void download(const std::byte*, std::byte*, Bytes) override {}
  void anchor_clock() override {}
  /// Tasks that are still accepted.
  [[nodiscard]] int left() const { return left_; }

 private:
  class CountingStream : public HostStream {
   public:
    CountingStream(std::unique_ptr<Stream> stream, std::atomic<int>& left)
        : stream_(std::move(stream)), left_(left) {}
    void record(Event& event) override { stream_->record(event); }
    void wait(Event& event) override { stream_->wait(event); }
    void synchronize() override { stream_->synchronize(); }
    void enqueue(HostTask task) override {
      if (left_-- <= 0) throw BackendError("no more tasks");
      as_host(*stream_).enqueue(task);
    }

   private:
    std::unique_ptr<Stream> stream_;
    std::atomic<int>& left_;
  };
  std::unique_ptr<Device> host_ = make_host_device();
  std::atomic<int> left_;
};

// Counts the passes that are enqueued.
class CountedPasses : public Compute {
 public:
  [[nodiscard]] std::string id() const override { return work_->id(); }
  void resume(Stream& stream) override {
    work_->resume(stream);
    ++passes_;
  }
  [[nodiscard]] std::size_t forward_steps() const override { return work_->forward_steps(); }
  void forward(Stream& stream, std::size_t begin, std::size_t end) override {
    work_->forward(stream, begin, end);
  }
  void backward(Stream& stream, std::size_t tensor) override { work_->backward(stream, tensor); }
  [[nodiscard]] int passes() const { return passes_; }

 private:
  std::unique_ptr<Compute> work_ = make_real_compute();
  std::atomic<int> passes_{0};
};

TEST(ComputeLoad, WorksUntilItIsStopped) {
  const auto device = make_host_device();
  CountedPasses work;
  ComputeLoad load(*device, work);
  load.stop();  // never started
  for (int i = 0, stopped_at = 0; i < 2; ++i) {
    ASSERT_EQ(work.passes(), stopped_at);
    load.start();
    load.start();
    ASSERT_GT(work.passes(), stopped_at);
    // Two passes are queued at most, so the third one shows that finished ones are replaced.
    while (work.passes() < stopped_at + 3) std::this_thread::yield();
    load.stop();
    stopped_at = work.passes();
  }
  load.start();  // its end stops it, with passes queued that must not outlive their events
}

TEST(ComputeLoad, HasWorkOnItsStreamOnceItHasStarted) {
  CountingDevice device(1'000'000);
  const auto work = make_real_compute();
  ComputeLoad load(device, *work);
  load.start();
  EXPECT_LT(device.left(), 1'000'000);
  load.stop();
}

TEST(ComputeLoad, WhatFailsInItsThreadIsThrownByStop) {
  CountingDevice device(20);
  const auto work = make_real_compute();
  ComputeLoad load(device, *work);
  load.start();
  while (device.left() >= 0) std::this_thread::yield();
  EXPECT_THAT([&] { load.stop(); },
              testing::ThrowsMessage<BackendError>(HasSubstr("no more tasks")));
  EXPECT_NO_THROW(load.stop());
}

}  // namespace
}  // namespace mergewise
