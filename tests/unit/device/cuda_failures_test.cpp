// SPDX-License-Identifier: Apache-2.0
// Every call of the runtime fails in turn, in a run that uses all that the CUDA device has.
#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_device.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <set>
#include <string>

namespace mergewise {
namespace {

using fake_cuda::FakeGpus;
using testing::AnyOf;
using testing::HasSubstr;

void use_everything() {
  const auto device = make_cuda_device({.rank = 3});
  const auto compute = device->create_stream(StreamRole::kCompute);
  const auto communication = device->create_stream(StreamRole::kCommunication);
  const auto since = device->create_event(EventUse::kHold);
  const auto order = device->create_event(EventUse::kOrder);
  const auto time = device->create_event(EventUse::kTime);
  const auto memory = device->allocate(64);
  const auto pinned = device->allocate_pinned(64);
  device->anchor_clock();
  const auto iteration = [&] {
    compute->record(*since);
    compute->record(*order);
    communication->wait(*order);
    device->hold(*communication, *since, 10);
    device->copy(*communication, memory->data(), pinned->data(), 64);
    communication->record(*time);
    compute->wait(*time);
  };
  iteration();
  const auto graph = device->capture({compute.get(), communication.get()}, iteration);
  graph->launch();
  compute->synchronize();
  time->synchronize();
  static_cast<void>(time->stamp());
  std::array<std::byte, 64> host{};
  device->upload(host.data(), memory->data(), 64);
  device->download(memory->data(), host.data(), 64);
}

// The message of the one error that came out, if any.
std::string failure() {
  try {
    use_everything();
  } catch (const Error& error) {
    return error.what();
  }
  return "";
}

TEST(CudaFailures, OfAnyCallAreOneClearErrorAndLeakNothing) {
  // Nobody can be told in a destructor.
  const std::set<std::string> last_calls = {
      "cudaStreamDestroy",    "cudaEventDestroy", "cudaFree",
      "cudaFreeHost",         "cudaGraphDestroy", "cudaGraphExecDestroy",
      "cudaStreamSynchronize"};
  int call = 1;
  for (bool failed = true; failed; ++call) {
    FakeGpus gpus;
    gpus.fail_call(call, cudaErrorLaunchFailure);
    const std::string message = failure();
    failed = gpus.has_failed();
    const std::string name =
        failed ? gpus.calls()[static_cast<std::size_t>(call) - 1].name : "none";
    SCOPED_TRACE("call " + std::to_string(call) + ", " + name);
    EXPECT_EQ(gpus.leaked(), "");
    EXPECT_EQ(cudaGetLastError(), cudaSuccess) << "a later launch would be blamed";
    if (message.empty()) {
      EXPECT_TRUE(!failed || last_calls.count(name) > 0);
      continue;
    }
    EXPECT_THAT(message, HasSubstr(name));
    EXPECT_THAT(message, HasSubstr("unspecified launch failure"));
    EXPECT_THAT(message, AnyOf(HasSubstr("on GPU 0 of rank 3"), HasSubstr("no GPU to run on")));
  }
  EXPECT_GT(call, 100) << "the run is not what it was";
}

TEST(CudaFailures, OfAGpuThatIsLostAreTheFirstOne) {
  for (int call = 1; call < 100; ++call) {
    FakeGpus gpus;
    gpus.fail_from_call(call, cudaErrorLaunchFailure);
    EXPECT_THAT(failure(), HasSubstr("unspecified launch failure"));
    EXPECT_EQ(gpus.leaked(), "") << "call " << call;
  }
}

}  // namespace
}  // namespace mergewise
