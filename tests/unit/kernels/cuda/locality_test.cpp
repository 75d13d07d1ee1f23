// SPDX-License-Identifier: Apache-2.0
// Checks the addresses that cuBLAS and cuDNN get against the locality of a training.
#include "kernels/compute/cuda/cuda_compute.hpp"
#include "kernels/compute/cuda/cudnn.hpp"
#include "tests/emulation/mocks/cublas/fake_cublas.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/emulation/mocks/cudnn/fake_cudnn.hpp"
#include "workloads/models/builder.hpp"

#include <dlfcn.h>
#include <gtest/gtest.h>

#include <list>
#include <numeric>

namespace mergewise {
namespace {

constexpr int kL2Bytes = 16 << 10;
constexpr std::size_t kDepth = 60;

// Keeps the lines that were used last, and counts the hits of each kind of operand.
class ModeledCache {
 public:
  struct Hits {
    double lines = 0;
    double hits = 0;
    [[nodiscard]] double share() const { return hits / lines; }
  };

  void touch(const void* address, std::size_t bytes, Hits& kind) {
    constexpr std::size_t kLine = 128;
    const auto begin = reinterpret_cast<std::uintptr_t>(address);
    EXPECT_EQ(begin % 256, 0U);
    for (std::uintptr_t line = begin / kLine; line * kLine < begin + bytes; ++line) {
      kind.lines += 1;
      kind.hits += static_cast<double>(lines_.remove(line));
      lines_.push_front(line);
      if (lines_.size() > kL2Bytes / kLine) lines_.pop_back();
    }
  }

  Hits warm;
  Hits cold;

 private:
  std::list<std::uintptr_t> lines_;
};

class OperandLocality : public testing::TestWithParam<GemmPrecision> {
 protected:
  // Runs two steps, because the first operands of a step must be cold after the last ones too.
  void run(const Builder& net) {
    gpus_.set_l2_cache(kL2Bytes);
    const auto device = make_cuda_device();
    Cudnn cudnn(*device, [] { return dlopen(nullptr, RTLD_NOW); });
    std::vector<std::size_t> backward(kDepth);
    std::iota(backward.rbegin(), backward.rend(), std::size_t{0});
    const auto compute = make_cuda_gemm_compute(*device, layer_work(Builder(net).build(), 16),
                                                {backward}, GetParam(), &cudnn);
    const auto stream = device->create_stream(StreamRole::kCompute);
    static_cast<void>(fake_cublas::take_gemms());
    static_cast<void>(fake_cudnn::take_convolutions());
    for (int step = 0; step < 2; ++step) {
      compute->forward(*stream, 0, kDepth);
      compute->backward(*stream, 0);
    }
    stream->synchronize();
  }

  [[nodiscard]] static std::size_t bytes(std::size_t elements) {
    return elements * static_cast<std::size_t>(size_of(stored_as(GetParam())));
  }

  void expect_the_locality_of_a_training() const {
    EXPECT_EQ(cache_.cold.share(), 0);
    EXPECT_GT(cache_.warm.share(), 0.95);
  }

  fake_cuda::FakeGpus gpus_;
  ModeledCache cache_;
};

TEST_P(OperandLocality, GemmsFindOnlyWhatThePreviousLayerMadeInTheCache) {
  Builder net("net", {16});
  Value x = net.input();
  for (std::size_t i = 0; i < kDepth; ++i) x = net.linear(std::to_string(i), x, 16);
  run(net);
  const std::size_t size = bytes(16 * 16);
  const auto products = fake_cublas::take_gemms();
  ASSERT_EQ(products.size(), 2 * (3 * kDepth - 1));
  for (const fake_cublas::Product& product : products) {
    // cuBLAS gets W or the saved X first, and then X or dY. Only dX has no transposed factor.
    const bool writes_dx = product.a_order == CUBLAS_OP_N && product.b_order == CUBLAS_OP_N;
    cache_.touch(product.a, size, cache_.cold);
    cache_.touch(product.b, size, cache_.warm);
    cache_.touch(product.c, size, writes_dx ? cache_.warm : cache_.cold);
  }
  expect_the_locality_of_a_training();
}

TEST_P(OperandLocality, SoDoConvolutions) {
  using Written = fake_cudnn::Operands::Written;
  Builder net("net", {4, 2, 2});
  Value x = net.input();
  for (std::size_t i = 0; i < kDepth; ++i) x = net.conv2d(std::to_string(i), x, 4, square(3, 1, 1));
  run(net);
  const auto calls = fake_cudnn::take_convolutions();
  ASSERT_EQ(calls.size(), 2 * (3 * kDepth - 1));
  for (const fake_cudnn::Operands& call : calls) {
    cache_.touch(call.x, bytes(16 * 16), call.written == Written::kW ? cache_.cold : cache_.warm);
    cache_.touch(call.w, bytes(4 * 4 * 9), cache_.cold);
    cache_.touch(call.y, bytes(16 * 16), call.written == Written::kY ? cache_.cold : cache_.warm);
  }
  expect_the_locality_of_a_training();
}

INSTANTIATE_TEST_SUITE_P(Precisions, OperandLocality,
                         testing::Values(GemmPrecision::kFp32, GemmPrecision::kBf16));

}  // namespace
}  // namespace mergewise
