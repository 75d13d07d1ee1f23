// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/cuda/gemm_pass.hpp"

#include "kernels/compute/convolution_plan.hpp"
#include "kernels/compute/cuda/memory_work.hpp"
#include "kernels/compute/gemm_buffers.hpp"
#include "kernels/compute/gemm_pass.hpp"
#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/half.hpp"
#include "tests/emulation/mocks/cublas/fake_cublas.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/unit/kernels/layer_samples.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace mergewise {
namespace {

using fake_cublas::Product;
using fake_cublas::take_gemms;

// A GPU whose memory the host does not touch.
class Gpu {
 public:
  explicit Gpu(GemmPrecision precision) : blas_(*device_, precision) {}

  /// What a pass leaves in the outputs.
  template <typename Element>
  std::vector<Element> run(const GemmPlan& plan, const GemmPass& pass) {
    const auto inputs = device_->allocate(plan.input_floats * 4);
    const auto outputs = device_->allocate(plan.output_floats * 4);
    enqueue_inputs(inputs->data(), inputs->size(), stored_as(blas_.precision()), as_cuda(*stream_));
    enqueue_gemm_pass(blas_, *stream_, pass, inputs->data(), outputs->data());
    stream_->synchronize();
    std::vector<Element> result(static_cast<std::size_t>(plan.output_floats));
    device_->download(outputs->data(), reinterpret_cast<std::byte*>(result.data()),
                      plan.output_floats * static_cast<Bytes>(sizeof(Element)));
    return result;
  }

 private:
  fake_cuda::DeviceOnly guard_;
  std::unique_ptr<CudaDevice> device_ = make_cuda_device();
  std::unique_ptr<Stream> stream_ = device_->create_stream(StreamRole::kCompute);
  Cublas blas_;
};

std::vector<float> on_host(const GemmPlan& plan, const GemmPass& pass) {
  const GemmBuffers buffers(plan);
  run_gemm_pass(pass, buffers.inputs(), buffers.outputs());
  return {buffers.outputs(), buffers.outputs() + plan.output_floats};
}

void expect_the_hosts_results(const std::vector<LayerWork>& layers, std::int64_t min_rows) {
  Gpu gpu(GemmPrecision::kFp32);
  for (const LayerWork& layer : layers) {
    SCOPED_TRACE(layer.layer);
    const GemmPlan plan =
        make_gpu_plan({layer}, false, DType::kFloat32, kAssumedGpuCache, min_rows);
    for (const GemmPass& pass : {plan.forward[0], plan.backward[0]}) {
      EXPECT_EQ(gpu.run<float>(plan, pass), on_host(plan, pass));
    }
  }
}

// 3 x 3 windows over 2 channels (of each group) of 300 positions.
LayerWork small_conv(std::int64_t buckets = 1) {
  LayerWork work = conv();
  work.forward = {gemm(300, 4, 18, buckets)};
  work.input_elements = 300 * 2 * buckets;
  return work;
}

// All sums are exact: their order does not matter.
TEST(CudaGemmPass, GivesWhatTheHostsGives) {
  expect_the_hosts_results(layers_of_every_kind(1), 1000);
}

TEST(CudaGemmPass, GivesWhatTheHostsGivesByBlocksOfRows) {
  ASSERT_EQ(make_gemm_plan({small_conv()}, 1).forward[0].gemms[0].block_rows, 33);
  expect_the_hosts_results({small_conv(), small_conv(3)}, 1);
}

TEST(CudaGemmPass, WrapsASweepAroundItsPeriods) {
  GemmPlan plan;
  plan.input_floats = plan.output_floats = 12'000;
  GemmPass pass;
  for (const MemorySweep sweep : {MemorySweep{11'996, 5'004, 11'996}, MemorySweep{100, 32, 16}}) {
    pass.sweep = sweep;
    EXPECT_EQ(Gpu(GemmPrecision::kFp32).run<float>(plan, pass), on_host(plan, pass));
  }
}

TEST(CudaGemmPass, LongAttentionReusesItsScoresAcrossHeads) {
  LayerWork attention;
  attention.kind = LayerKind::kAttention;
  attention.forward = {gemm(32768, 16384, 64, 32), gemm(32768, 64, 16384, 32)};
  EXPECT_LT(make_gpu_plan({attention}, false, DType::kBfloat16).memory(), Bytes{3} << 30);
  attention.forward = {gemm(4, 4, 2, 5)};
  GemmPlan plan = make_gpu_plan({attention}, false);
  plan.forward[0].gemms[0].reused = 2;
  static_cast<void>(take_gemms());
  EXPECT_EQ(Gpu(GemmPrecision::kFp32).run<float>(plan, plan.forward[0]),
            on_host(plan, plan.forward[0]));
  EXPECT_EQ(take_gemms().size(), 3U);
}

TEST(CudaGemmPass, RoundsResultsToBf16) {
  Gpu gpu(GemmPrecision::kBf16);
  const GemmPlan plan = make_gemm_plan({small_conv()}, 1000);
  for (const GemmPass& pass : {plan.forward[0], plan.backward[0]}) {
    std::vector<std::uint16_t> wanted;
    for (const float value : on_host(plan, pass)) {
      wanted.push_back(bfloat_from_bits(bits_of(value)));
    }
    EXPECT_EQ(gpu.run<std::uint16_t>(plan, pass), wanted);
  }
}

TEST(CudaGemmPass, RoundsResultsToFp16) {
  const GemmPlan plan = make_gemm_plan({small_conv()}, 1000);
  std::vector<std::uint16_t> wanted;
  for (const float value : on_host(plan, plan.backward[0]))
    wanted.push_back(half_from_bits(bits_of(value)));
  EXPECT_EQ(Gpu(GemmPrecision::kFp16).run<std::uint16_t>(plan, plan.backward[0]), wanted);
}

TEST(CudaGemmPass, SweepsHalfTheBytesInBf16) {
  const GemmPlan plan = make_gpu_plan({relu(768, 96)}, false, DType::kBfloat16);
  const std::vector<float> swept = Gpu(GemmPrecision::kBf16).run<float>(plan, plan.forward[0]);
  const auto is_written = [](float value) { return value != 0; };
  EXPECT_EQ(std::ranges::count_if(swept, is_written), 48);
}

TEST(CudaGemmPass, TellsCublasThePrecision) {
  const GemmPlan plan = make_gemm_plan({linear("fc", 4)});
  const auto types = [&](GemmPrecision precision) {
    static_cast<void>(take_gemms());
    static_cast<void>(Gpu(precision).run<float>(plan, plan.forward[0]));
    const Product product = take_gemms().at(0);
    return std::pair(product.type, product.compute);
  };
  EXPECT_EQ(types(GemmPrecision::kFp32), std::pair(CUDA_R_32F, CUBLAS_COMPUTE_32F));
  EXPECT_EQ(types(GemmPrecision::kTf32), std::pair(CUDA_R_32F, CUBLAS_COMPUTE_32F_FAST_TF32));
  EXPECT_EQ(types(GemmPrecision::kFp16), std::pair(CUDA_R_16F, CUBLAS_COMPUTE_32F));
  EXPECT_EQ(types(GemmPrecision::kBf16), std::pair(CUDA_R_16BF, CUBLAS_COMPUTE_32F));
}

TEST(CudaGemmPass, ProductsThatAreDoneManyTimesAreOneCall) {
  LayerWork attention = linear("attention", 4);
  attention.forward = {gemm(5, 6, 7, 12)};
  const GemmPlan plan = make_gemm_plan({attention});
  static_cast<void>(take_gemms());
  static_cast<void>(Gpu(GemmPrecision::kFp32).run<float>(plan, plan.forward[0]));
  const std::vector<Product> products = take_gemms();
  ASSERT_EQ(products.size(), 1U);
  // By columns: the transposes, in the other order.
  const Product& product = products[0];
  EXPECT_EQ(product.count, 12);
  EXPECT_THAT(std::vector({product.m, product.n, product.k}), testing::ElementsAre(6, 5, 7));
  EXPECT_THAT(std::vector({product.a_stride, product.b_stride, product.c_stride}),
              testing::ElementsAre(6 * 7, 5 * 7, 5 * 6));
}

}  // namespace
}  // namespace mergewise
