// SPDX-License-Identifier: Apache-2.0
// Checks which runtime calls the CUDA device makes, on the mock runtime. tests/contract/device
// checks its behaviour.
#include "bench/device/cuda/cuda_device.hpp"

#include "bench/core/error.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/unit/device/other_device.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace mergewise {
namespace {

using fake_cuda::Call;
using fake_cuda::FakeGpus;
using testing::AllOf;
using testing::ElementsAre;
using testing::Field;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::ThrowsMessage;

constexpr int kNormal = 0;
constexpr int kHighest = -5;

// Names of the calls with the stream and the event that they were made for, without those that
// only choose the GPU.
std::vector<std::string> steps(const FakeGpus& gpus) {
  std::vector<std::string> steps;
  for (const Call& call : gpus.calls()) {
    if (call.name == "cudaSetDevice") continue;
    steps.push_back(call.name + " " + std::to_string(call.stream) + " " +
                    std::to_string(call.event));
  }
  return steps;
}

TEST(CudaDevice, GivesItsStreamsTheirPriorities) {
  const auto last_priority = [](const CudaDeviceOptions& options, StreamRole role) {
    FakeGpus gpus;
    const auto device = make_cuda_device(options);
    gpus.forget_calls();
    const auto stream = device->create_stream(role);
    const Call call = gpus.calls().back();
    EXPECT_EQ(call.name, "cudaStreamCreateWithPriority");
    EXPECT_EQ(call.flags, cudaStreamNonBlocking) << "else it would wait for the default stream";
    return call.priority;
  };
  EXPECT_EQ(last_priority({}, StreamRole::kCommunication), kHighest);
  EXPECT_EQ(last_priority({}, StreamRole::kCompute), kNormal);
  EXPECT_EQ(last_priority({.high_priority_compute = true}, StreamRole::kCompute), kHighest);
}

TEST(CudaDevice, TimesOnlyTheEventsWhoseStampsAreRead) {
  FakeGpus gpus;
  const auto device = make_cuda_device();
  gpus.forget_calls();
  const auto order = device->create_event(EventUse::kOrder);
  EXPECT_EQ(gpus.calls().back().flags, cudaEventDisableTiming);
  const auto time = device->create_event(EventUse::kTime);
  EXPECT_EQ(gpus.calls().back().flags, cudaEventDefault);
}

TEST(CudaDevice, FailsAStreamByWhatALibraryFindsLater) {
  const auto device = make_cuda_device();
  auto stream = device->create_stream(StreamRole::kCommunication);
  const auto failure = failure_of(*stream);
  stream->synchronize();
  failure->set("the first");
  failure->set("the second");
  for (int time = 0; time < 2; ++time) {
    EXPECT_THAT([&] { stream->synchronize(); }, ThrowsMessage<BackendError>("the first"));
  }
  stream.reset();
  failure->set("too late, but allowed");
}

TEST(CudaDevice, EnqueuesOneCallForEachRecordAndWait) {
  FakeGpus gpus;
  const auto device = make_cuda_device();
  const auto compute = device->create_stream(StreamRole::kCompute);
  const auto communication = device->create_stream(StreamRole::kCommunication);
  const auto ready = device->create_event(EventUse::kOrder);
  const auto done = device->create_event(EventUse::kTime);
  const auto memory = device->allocate(8);
  gpus.forget_calls();
  compute->record(*ready);
  communication->wait(*ready);
  device->copy(*communication, memory->data(), memory->data() + 4, 4);
  communication->record(*done);
  compute->wait(*done);
  compute->synchronize();
  // Stream 1 and events 1 and 2 are the device's own.
  EXPECT_THAT(steps(gpus), ElementsAre("cudaEventRecord 2 3", "cudaStreamWaitEvent 3 3",
                                       "cudaMemcpyAsync 3 0", "cudaEventRecord 3 4",
                                       "cudaStreamWaitEvent 2 4", "cudaStreamSynchronize 2 0"));
}

TEST(CudaDevice, HoldsAStreamByTheStampThatTheGpuWroteBehindTheTimedEvent) {
  FakeGpus gpus;
  const auto device = make_cuda_device();
  const auto compute = device->create_stream(StreamRole::kCompute);
  const auto communication = device->create_stream(StreamRole::kCommunication);
  const auto since = device->create_event(EventUse::kHold);  // 3, and 4 for its stamp
  gpus.forget_calls();
  compute->record(*since);
  device->hold(*communication, *since, 1000);
  EXPECT_THAT(steps(gpus),
              ElementsAre("cudaEventRecord 2 4", "kernel stamp 2 0", "cudaEventRecord 2 3",
                          "cudaStreamWaitEvent 3 3", "kernel hold 3 0"));
}

TEST(CudaDevice, IsTheLocalRanksGpuInTurn) {
  const FakeGpus gpus(3);
  EXPECT_EQ(make_cuda_device({.rank = 9, .local_rank = 1})->gpu().number, 1);
  const auto device = make_cuda_device({.rank = 12, .local_rank = 5});
  EXPECT_EQ(device->gpu().number, 2);
  EXPECT_NE(device->gpu().uuid, list_gpus().gpus.front().uuid);
  EXPECT_THAT(device->description(), HasSubstr(device->gpu().uuid));
}

TEST(CudaDevice, WorksOnItsOwnGpuWhicheverThreadUsesIt) {
  FakeGpus gpus(2);
  const auto device = make_cuda_device({.local_rank = 1});
  const auto stream = device->create_stream(StreamRole::kCompute);
  gpus.forget_calls();
  std::thread([&] {
    const auto event = device->create_event(EventUse::kHold);
    const auto memory = device->allocate(8);
    stream->record(*event);
    device->hold(*stream, *event, 0);
    stream->synchronize();
  }).join();
  auto calls = gpus.calls();
  ASSERT_EQ(calls.front().name, "cudaSetDevice");
  calls.erase(calls.begin());
  EXPECT_THAT(calls, testing::Each(Field(&Call::gpu, 1)));
}

TEST(CudaDevice, IsRefusedWithTheReasonWhereThereIsNoGpu) {
  const FakeGpus none(0);
  const GpuList list = list_gpus();
  EXPECT_THAT(list.gpus, IsEmpty());
  EXPECT_THAT(list.reason, HasSubstr("no CUDA-capable device"));
  EXPECT_THAT([] { static_cast<void>(make_cuda_device()); },
              ThrowsMessage<UnsupportedError>(HasSubstr(list.reason)));
}

TEST(CudaDevice, GoesOnThrowingWhatFailedAStream) {
  FakeGpus gpus(2);
  const auto device = make_cuda_device({.rank = 7, .local_rank = 1});
  const auto stream = device->create_stream(StreamRole::kCompute);
  gpus.fail_call(1, cudaErrorLaunchFailure);
  const auto synchronize = [&] { stream->synchronize(); };
  const auto message = ThrowsMessage<BackendError>(AllOf(HasSubstr("cudaStreamSynchronize"),
                                                         HasSubstr("on GPU 1 of rank 7"),
                                                         HasSubstr("cudaErrorLaunchFailure")));
  EXPECT_THAT(synchronize, message);
  EXPECT_THAT(synchronize, message);
}

TEST(CudaDevice, HasPinnedMemoryThatIsZeroed) {
  FakeGpus gpus;
  const auto device = make_cuda_device();
  const auto memory = device->allocate_pinned(100);
  EXPECT_EQ(memory->size(), 100);
  EXPECT_THAT(std::vector<std::byte>(memory->data(), memory->data() + 100),
              testing::Each(std::byte{0}));
}

TEST(CudaDevice, RefusesStreamsEventsAndDevicesOfOthers) {
  FakeGpus gpus;
  OtherEvent event;
  OtherStream stream;
  const auto device = make_cuda_device();
  const auto own = device->create_stream(StreamRole::kCompute);
  EXPECT_THROW(own->record(event), std::logic_error);
  EXPECT_THROW(static_cast<void>(as_cuda(static_cast<Stream&>(stream))), std::logic_error);
  const auto order = device->create_event(EventUse::kOrder);
  own->record(*order);
  EXPECT_THROW(device->hold(*own, *order, 1), std::logic_error);
  EXPECT_THROW(static_cast<void>(order->stamp()), std::logic_error);
}

}  // namespace
}  // namespace mergewise
