// SPDX-License-Identifier: Apache-2.0
// Tests what the mock CUDA runtime reports, and that it enforces CUDA's rules.
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"

#include "bench/device/cuda/launch.cuh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>
#include <vector>

namespace mergewise {
namespace {

using fake_cuda::Call;
using fake_cuda::FakeGpus;
using testing::ElementsAre;

__global__ void increase_kernel(int* value) { *value += 1; }
const Kernel kIncrease{"increase", &increase_kernel};

TEST(FakeGpus, NoteAllCallsWithTheirStreamsAndEvents) {
  const FakeGpus gpus;
  cudaStream_t stream = nullptr;
  cudaEvent_t event = nullptr;
  int value = 4;
  cudaStreamCreateWithPriority(&stream, cudaStreamNonBlocking, -2);
  cudaEventCreateWithFlags(&event, cudaEventDisableTiming);
  launch(kIncrease, {1, 1}, stream, &value);
  cudaEventRecord(event, stream);
  cudaStreamWaitEvent(nullptr, event);
  cudaEventDestroy(event);
  cudaStreamDestroy(stream);
  EXPECT_EQ(value, 5);
  EXPECT_THAT(gpus.calls(), ElementsAre(Call{.name = "cudaStreamCreateWithPriority",
                                             .stream = 1,
                                             .flags = cudaStreamNonBlocking,
                                             .priority = -2},
                                        Call{.name = "cudaEventCreateWithFlags",
                                             .event = 1,
                                             .flags = cudaEventDisableTiming},
                                        Call{.name = "kernel increase", .stream = 1},
                                        Call{.name = "cudaEventRecord", .stream = 1, .event = 1},
                                        Call{.name = "cudaStreamWaitEvent", .event = 1},
                                        Call{.name = "cudaEventDestroy", .event = 1},
                                        Call{.name = "cudaStreamDestroy", .stream = 1}));
}

TEST(FakeGpus, FailTheCallWhoseTurnItIs) {
  FakeGpus gpus;
  void* memory = nullptr;
  gpus.fail_call(2, cudaErrorMemoryAllocation);
  EXPECT_EQ(cudaMalloc(&memory, 8), cudaSuccess);
  EXPECT_FALSE(gpus.has_failed());
  EXPECT_EQ(cudaFree(memory), cudaErrorMemoryAllocation);
  EXPECT_TRUE(gpus.has_failed());
  EXPECT_EQ(gpus.leaked(), "") << "it is freed nevertheless";
  EXPECT_EQ(cudaDeviceSynchronize(), cudaSuccess);
  gpus.fail_from_call(1);
  EXPECT_EQ(cudaDeviceSynchronize(), cudaErrorUnknown);
  EXPECT_EQ(cudaDeviceSynchronize(), cudaErrorUnknown);
  static_cast<void>(cudaGetLastError());
}

TEST(FakeGpus, TellWhatWasLeaked) {
  const FakeGpus gpus;
  cudaStream_t stream = nullptr;
  void* memory = nullptr;
  cudaStreamCreate(&stream);
  cudaMalloc(&memory, 8);
  EXPECT_EQ(gpus.leaked(), "1 pieces of memory, 1 streams");
  cudaStreamDestroy(stream);
  cudaFree(memory);
  EXPECT_EQ(gpus.leaked(), "");
}

TEST(FakeGpus, RunNoKernelOnAStreamOfAnotherGpu) {
  const FakeGpus gpus(2);
  cudaStream_t stream = nullptr;
  int value = 0;
  cudaSetDevice(1);
  cudaStreamCreate(&stream);
  cudaSetDevice(0);
  EXPECT_THROW(launch(kIncrease, {1, 1}, stream, &value), BackendError);
  cudaStreamDestroy(stream);
  EXPECT_EQ(value, 0);
}

TEST(FakeGpus, LetSeveralThreadsWorkOnMemoryThatTheHostMayNotTouch) {
  const fake_cuda::DeviceOnly guard;
  std::vector<std::thread> threads;
  std::vector<int> seen(4);
  for (int& result : seen) {
    threads.emplace_back([&result] {
      int* value = nullptr;
      cudaMalloc(&value, sizeof *value);
      cudaMemset(value, 0, sizeof *value);
      for (int i = 0; i < 50; ++i) launch(kIncrease, {1, 1}, nullptr, value);
      cudaMemcpy(&result, value, sizeof *value, cudaMemcpyDeviceToHost);
      cudaFree(value);
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_THAT(seen, testing::Each(50));
}

class FakeCaptures : public testing::Test {
 protected:
  FakeCaptures() {
    for (cudaStream_t* stream : {&first_, &second_}) cudaStreamCreate(stream);
    for (cudaEvent_t* event : {&fork_, &join_}) cudaEventCreate(event);
    cudaStreamBeginCapture(first_, cudaStreamCaptureModeThreadLocal);
  }
  ~FakeCaptures() override {
    static_cast<void>(cudaGetLastError());
    for (cudaStream_t stream : {first_, second_}) cudaStreamDestroy(stream);
    for (cudaEvent_t event : {fork_, join_}) cudaEventDestroy(event);
    EXPECT_EQ(gpus_.leaked(), "");
  }
  cudaError_t end() {
    cudaGraph_t graph = nullptr;
    const cudaError_t error = cudaStreamEndCapture(first_, &graph);
    EXPECT_EQ(graph == nullptr, error != cudaSuccess);
    if (graph != nullptr) cudaGraphDestroy(graph);
    return error;
  }
  void fork() {
    cudaEventRecord(fork_, first_);
    cudaStreamWaitEvent(second_, fork_);
    launch(kIncrease, {1, 1}, second_, &value_);
  }

  const FakeGpus gpus_;
  cudaStream_t first_ = nullptr;
  cudaStream_t second_ = nullptr;
  cudaEvent_t fork_ = nullptr;
  cudaEvent_t join_ = nullptr;
  int value_ = 0;
};

TEST_F(FakeCaptures, EndWhenAllStreamsWereJoined) {
  fork();
  cudaEventRecord(join_, second_);
  cudaStreamWaitEvent(first_, join_);
  EXPECT_EQ(end(), cudaSuccess);
  EXPECT_EQ(value_, 0);
  EXPECT_EQ(cudaEventSynchronize(join_), cudaErrorCapturedEvent);
  EXPECT_EQ(cudaStreamWaitEvent(second_, join_), cudaErrorCapturedEvent);
}

TEST_F(FakeCaptures, FailWhenAStreamWasNotJoined) {
  fork();
  cudaEventRecord(join_, second_);
  launch(kIncrease, {1, 1}, second_, &value_);
  cudaStreamWaitEvent(first_, join_);
  EXPECT_EQ(end(), cudaErrorStreamCaptureUnjoined);
}

TEST_F(FakeCaptures, FailByAWaitForWhatIsOutside) {
  cudaEventRecord(join_, second_);
  EXPECT_EQ(cudaStreamWaitEvent(first_, join_), cudaErrorStreamCaptureIsolation);
  EXPECT_EQ(end(), cudaErrorStreamCaptureInvalidated);
}

TEST_F(FakeCaptures, FailByCallsThatWait) {
  EXPECT_EQ(cudaStreamSynchronize(first_), cudaErrorStreamCaptureUnsupported);
  EXPECT_EQ(end(), cudaErrorStreamCaptureInvalidated);
}

}  // namespace
}  // namespace mergewise
