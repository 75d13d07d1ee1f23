// SPDX-License-Identifier: Apache-2.0
#include "bench/core/error.hpp"
#include "kernels/compute/ceilings.hpp"
#include "kernels/compute/cuda/cuda_compute.hpp"
#include "kernels/compute/gemm_plan.hpp"
#include "tests/emulation/mocks/cublas/fake_cublas.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/unit/kernels/layer_samples.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <set>
#include <stdexcept>
#include <string>

namespace mergewise {
namespace {

using fake_cuda::FakeGpus;
using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

std::vector<LayerWork> some_layers() {
  LayerWork words = embedding();
  words.row_elements = 4;
  words.parameters = 4 * 10;
  words.output_elements = 4 * 3;
  return {words, linear("fc1", 4), relu(800)};
}

void iterate(Compute& compute, Stream& stream) {
  compute.resume(stream);
  compute.forward(stream, 0, compute.forward_steps());
  compute.backward(stream, 0);
}

std::vector<std::string> names(const FakeGpus& gpus) {
  std::vector<std::string> names;
  for (const fake_cuda::Call& call : gpus.calls()) names.push_back(call.name);
  return names;
}

TEST(CudaGemmCompute, AnIterationOnlyEnqueues) {
  FakeGpus gpus;
  const auto device = make_cuda_device();
  const auto compute =
      make_cuda_gemm_compute(*device, some_layers(), {{2, 1, 0}}, GemmPrecision::kFp32);
  EXPECT_EQ(compute->id(), "gemm");
  const auto stream = device->create_stream(StreamRole::kCompute);
  iterate(*compute, *stream);
  gpus.forget_calls();
  iterate(*compute, *stream);
  EXPECT_THAT(names(gpus),
              testing::ElementsAre("kernel gather_rows", "cublasGemmEx", "kernel sweep_tiles",
                                   "kernel sweep_tiles", "cublasGemmEx", "cublasGemmEx",
                                   "cudaMemsetAsync", "kernel add_rows"));
}

TEST(CudaGemmCompute, AnIterationCanBeCaptured) {
  FakeGpus gpus;
  const auto device = make_cuda_device();
  const auto compute =
      make_cuda_gemm_compute(*device, some_layers(), {{2, 1, 0}}, GemmPrecision::kBf16);
  const auto stream = device->create_stream(StreamRole::kCompute);
  const auto products = [] {
    std::vector<std::array<int, 3>> sizes;
    for (const auto& one : fake_cublas::take_gemms()) sizes.push_back({one.m, one.n, one.k});
    return sizes;
  };
  static_cast<void>(products());
  iterate(*compute, *stream);
  const auto enqueued = products();
  ASSERT_EQ(enqueued.size(), 3U);
  gpus.forget_calls();
  const auto graph = device->capture({stream.get()}, [&] { iterate(*compute, *stream); });
  EXPECT_EQ(products(), enqueued);
  // Only what goes to the capturing stream becomes part of the graph.
  const std::vector<fake_cuda::Call> calls = gpus.calls();
  const auto begin = std::ranges::find(calls, "cudaStreamBeginCapture", &fake_cuda::Call::name);
  const auto end = std::ranges::find(calls, "cudaStreamEndCapture", &fake_cuda::Call::name);
  ASSERT_LT(begin, end);
  EXPECT_EQ(std::count_if(begin, end,
                          [&](const fake_cuda::Call& call) {
                            return call.name == "cublasGemmEx" && call.stream == begin->stream;
                          }),
            3);
  graph->launch();
  stream->synchronize();
  EXPECT_THAT(products(), testing::IsEmpty());
}

TEST(CudaGemmCompute, WhatDoesNotFitIntoTheGpuIsRefusedBeforeAnythingRuns) {
  FakeGpus gpus;
  const auto device = make_cuda_device();
  const std::vector<LayerWork> layers{relu(Bytes{1} << 55)};
  try {
    static_cast<void>(make_cuda_gemm_compute(*device, layers, {}, GemmPrecision::kFp32));
    FAIL();
  } catch (const BackendError& error) {
    EXPECT_THAT(error.what(), AllOf(HasSubstr(std::to_string(make_gemm_plan(layers).memory())),
                                    HasSubstr("layer relu"), HasSubstr("available on GPU 0")));
  }
}

TEST(CudaGemmCompute, GradientsThatDoNotFitIntoTheGpuAreRefusedAlsoWithoutLayers) {
  FakeGpus gpus;
  const auto device = make_cuda_device();
  EXPECT_NO_THROW(check_cuda_memory(*device, {}, Bytes{63} << 30));
  EXPECT_THAT([&] { check_cuda_memory(*device, {}, Bytes{65} << 30); },
              testing::ThrowsMessage<BackendError>(
                  AllOf(HasSubstr("need 65.0 GiB"), HasSubstr("available on GPU 0"))));
}

// The message of the one error that came out, if any.
std::string failure(CudaDevice& device) {
  try {
    const auto stream = device.create_stream(StreamRole::kCompute);
    const auto compute =
        make_cuda_gemm_compute(device, some_layers(), {{2, 1, 0}}, GemmPrecision::kTf32);
    iterate(*compute, *stream);
  } catch (const Error& error) {
    return error.what();
  }
  return "";
}

TEST(CudaGemmCompute, AnyCallThatFailsIsOneClearErrorAndLeaksNothing) {
  // Nobody can be told in a destructor.
  const std::set<std::string> last_calls = {"cublasDestroy", "cudaFree", "cudaStreamDestroy",
                                            "cudaStreamSynchronize"};
  FakeGpus gpus;
  const auto device = make_cuda_device({.rank = 3});
  const std::string kept = gpus.leaked();
  std::set<std::string> seen;
  for (int call = 1;; ++call) {
    gpus.forget_calls();
    gpus.fail_call(call, cudaErrorLaunchFailure);
    const std::string message = failure(*device);
    EXPECT_EQ(gpus.leaked(), kept);
    EXPECT_EQ(fake_cublas::handles(), 0);
    EXPECT_EQ(cudaGetLastError(), cudaSuccess) << "a later launch would be blamed";
    if (!gpus.has_failed()) break;
    const std::string name = names(gpus).at(static_cast<std::size_t>(call) - 1);
    SCOPED_TRACE("call " + std::to_string(call) + ", " + name);
    seen.insert(name);
    if (message.empty() && last_calls.count(name) > 0) continue;
    EXPECT_THAT(message, AllOf(HasSubstr(name), HasSubstr("on GPU 0 of rank 3")));
    if (name == "cublasGemmEx") {
      EXPECT_THAT(message, StartsWith("layer fc1: "));
    }
    if (name == "kernel add_rows") {
      EXPECT_THAT(message, StartsWith("layer embedding: "));
    }
  }
  EXPECT_THAT(seen, testing::IsSupersetOf({"cublasCreate", "cublasSetStream", "cublasSetWorkspace",
                                           "cublasGemmEx", "kernel add_rows", "cudaMemGetInfo"}));
}

TEST(CudaGemmCompute, TellsWhatTheGpuCanDoAtMost) {
  const auto device = make_cuda_device();
  const auto make = [&](const std::vector<LayerWork>& layers) {
    return make_cuda_gemm_compute(*device, layers, {}, GemmPrecision::kBf16);
  };
  EXPECT_GT(gemm_ceiling(*device, make, {16}, 1), 0);
  EXPECT_GT(copy_ceiling(*device, 1024, 1), 0);
}

}  // namespace
}  // namespace mergewise
