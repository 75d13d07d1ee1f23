// SPDX-License-Identifier: Apache-2.0
// Runs convolutions on the mock cuDNN, which rejects wrong buffers, workspaces and streams.
#include "bench/core/error.hpp"
#include "kernels/compute/convolution_plan.hpp"
#include "kernels/compute/cuda/convolution_check.hpp"
#include "kernels/compute/cuda/cuda_compute.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/emulation/mocks/cudnn/fake_cudnn.hpp"
#include "workloads/models/builder.hpp"

#include <dlfcn.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise {
namespace {

class CudnnCompute : public testing::Test {
 protected:
  // As a GEMM, the last layer stores only a ninth of its input.
  [[nodiscard]] std::unique_ptr<Compute> make(GemmPrecision precision,
                                              const ConvOptions& options = {.bias = false}) {
    Builder net("net", {1, 6, 6});
    const Value first = net.conv2d("first", net.input(), 8, square(1), options);
    static_cast<void>(net.conv2d("last", first, 2, square(1, 3), options));
    return make_cuda_gemm_compute(*device_, layer_work(net.build(), 2), {{1, 0}}, precision,
                                  cudnn_.get());
  }
  // Returns all calls of an iteration, which must be on its stream.
  std::vector<std::string> calls_of(Compute& compute) {
    const auto stream = device_->create_stream(StreamRole::kCompute);
    gpus_.forget_calls();
    compute.forward(*stream, 0, 2);
    compute.backward(*stream, 0);
    const auto calls = gpus_.calls();
    stream->synchronize();
    std::vector<std::string> called;
    for (const fake_cuda::Call& call : calls) {
      if (call.name.starts_with("cublasSet")) continue;
      EXPECT_EQ(call.stream, gpus_.calls().back().stream) << call.name;
      called.push_back(call.name);
    }
    return called;
  }
  void TearDown() override {
    cudnn_.reset();
    device_.reset();
    EXPECT_EQ(fake_cudnn::objects(), 0);
    EXPECT_EQ(gpus_.leaked(), "");
  }

  fake_cuda::FakeGpus gpus_{2};
  std::unique_ptr<CudaDevice> device_ = make_cuda_device({.rank = 5, .local_rank = 1});
  std::unique_ptr<Cudnn> cudnn_ =
      std::make_unique<Cudnn>(*device_, [] { return dlopen(nullptr, RTLD_NOW); });
};

TEST_F(CudnnCompute, AnIterationOnlyEnqueuesAndTheInputGetsNoGradient) {
  for (const auto precision :
       {GemmPrecision::kFp32, GemmPrecision::kTf32, GemmPrecision::kBf16, GemmPrecision::kFp16}) {
    std::vector<std::string> expected;
    for (const char* name :
         {"Forward ", "Forward ", "BackwardData ", "BackwardFilter ", "BackwardFilter "}) {
      expected.push_back(std::string("cudnnConvolution") + name + to_string(precision) +
                         (stored_as(precision) == DType::kFloat32 ? " NCHW" : " NHWC"));
    }
    EXPECT_EQ(calls_of(*make(precision)), expected);
  }
}

TEST_F(CudnnCompute, ABiasTakesAKernelOfItsOwnInEachPass) {
  const auto calls = calls_of(*make(GemmPrecision::kBf16, {.bias = true}));
  EXPECT_EQ(std::ranges::count(calls, "kernel sweep_tiles"), 4);
}

// With less room, cuDNN took 3.7 s for ResNet-50's first layer at this batch on an H200.
TEST(ConvolutionWorkspace, HoldsAnImageWhoseChannelsArePaddedToEight) {
  const Convolution first{.batch = 2048,
                          .in_channels = 3,
                          .out_channels = 64,
                          .image = {224, 224},
                          .kernel = {7, 7},
                          .stride = {2, 2},
                          .padding = {3, 3}};
  EXPECT_GE(convolution_workspace(first), Bytes{2} * 2048 * 224 * 224 * 8);
}

TEST_F(CudnnCompute, LaterCasesKeepTheAlgorithms) {
  for (const int searches : {5, 0}) {
    gpus_.forget_calls();
    const auto compute = make(GemmPrecision::kFp16);
    EXPECT_EQ(std::ranges::count(gpus_.calls(), "cudnnFind", &fake_cuda::Call::name), searches);
    EXPECT_EQ(calls_of(*compute).size(), 5U);
  }
}

TEST_F(CudnnCompute, WithoutTheLibraryTheLayersStayGemms) {
  cudnn_ =
      std::make_unique<Cudnn>(*device_, []() -> void* { throw UnsupportedError("it is missing"); });
  const auto compute = make(GemmPrecision::kTf32);
  EXPECT_THAT(compute->convolutions(), testing::FieldsAre(0, 2, "it is missing", false, ""));
  EXPECT_EQ(calls_of(*compute), std::vector<std::string>(5, "cublasGemmEx"));
}

TEST_F(CudnnCompute, AFailureInAnIterationNamesTheLayerAndTheRank) {
  const auto compute = make(GemmPrecision::kBf16);
  const auto stream = device_->create_stream(StreamRole::kCompute);
  gpus_.fail_call(1);
  EXPECT_THAT([&] { compute->backward(*stream, 0); },
              testing::ThrowsMessage<BackendError>(testing::StartsWith(
                  "layer last: cudnnConvolutionBackwardData failed on GPU 1 of rank 5")));
}

TEST_F(CudnnCompute, GroupsAndDilationsGiveTheValuesOfTheCpu) {
  const Convolution shape{2, 4, 6, {7, 8}, {2, 3}, {1, 2}, {0, 2}, {3, 2}, 2};
  EXPECT_NO_THROW(check_convolution_values(*device_, *cudnn_, shape, GemmPrecision::kFp32));
  EXPECT_NO_THROW(check_convolution_values(*device_, *cudnn_, shape, GemmPrecision::kFp16));
}

}  // namespace
}  // namespace mergewise
