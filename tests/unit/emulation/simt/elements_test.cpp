// SPDX-License-Identifier: Apache-2.0
// The CUDA primitives that visit elements and add them up, against plain loops.
#include "kernels/compress/arguments.hpp"
#include "kernels/primitives/cuda/cuda_primitives.cuh"
#include "tests/unit/emulation/simt/layouts.hpp"
#include "tests/unit/emulation/simt/orders.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <vector>

namespace mergewise {
namespace {

using testing::Each;

class CudaElements : public InEveryOrder {
 protected:
  // NOLINTBEGIN(cppcoreguidelines-non-private-member-variables-in-classes)
  DeviceMemory scratch_;
  CudaPrimitives on_{nullptr, &scratch_};
  // NOLINTEND(cppcoreguidelines-non-private-member-variables-in-classes)
};
INSTANTIATE_TEST_SUITE_P(Orders, CudaElements, every_order(), order_name);

TEST_P(CudaElements, AreVisitedOnceEach) {
  for (const std::size_t n : {0, 1, 31, 32, 33, 1000, 5001}) {
    std::vector<int> visits(n + 1, 0);
    int* const counts = visits.data();
    on_.for_each(n, [=](std::uint64_t i) { ++counts[i]; });
    EXPECT_EQ(visits.back(), 0);
    visits.pop_back();
    EXPECT_THAT(visits, Each(1)) << n;
  }
}

TEST_P(CudaElements, AreVisitedIfAMessageOverflowed) {
  std::vector<int> visits(100, 0);
  int* const counts = visits.data();
  // Only every other word is a flag, and only 40 of them count.
  for (const std::size_t set : {0, 1, 78, 80}) {
    std::vector<std::uint64_t> words(81);
    words[set] = kOverflowed;
    on_.for_each_if_overflowed({.first = words.data(), .stride = 2, .count = 40}, visits.size(),
                               [=](std::uint64_t i) { ++counts[i]; });
  }
  EXPECT_THAT(visits, Each(2));
}

TEST_P(CudaElements, KnowTheirTensor) {
  const BucketLayout layout(3, kAwkward);
  for (const BucketView& group : views_of(layout)) {
    std::vector<std::uint32_t> tensors(layout.elements(), 9999);
    std::uint32_t* const seen = tensors.data();
    on_.for_each_element(group, [=](std::uint64_t i, std::uint32_t tensor) { seen[i] = tensor; });
    for (std::uint64_t i = 0; i < tensors.size(); ++i) {
      ASSERT_EQ(tensors[i], tensor_of(group, i)) << i << " of pieces of " << group.piece;
    }
  }
}

TEST_P(CudaElements, ThatAreNotFiniteAreCountedAndCountAsZero) {
  const std::vector<float> values = numbers(3001, false);
  std::vector<float> cleaned(values.size(), 7.0F);
  CompressStats facts{5, 100, 200};
  const float* const from = values.data();
  float* const to = cleaned.data();
  on_.for_each_counted(
      values.size(), [=](std::uint64_t i) { return from[i]; },
      [=](std::uint64_t i, float x) { to[i] = x; }, &facts);
  std::uint64_t nans = 0;
  std::uint64_t infinities = 0;
  for (std::size_t i = 0; i < values.size(); ++i) {
    nans += std::isnan(values[i]) ? 1 : 0;
    infinities += std::isinf(values[i]) ? 1 : 0;
    ASSERT_EQ(cleaned[i], std::isfinite(values[i]) ? values[i] : 0.0F);
  }
  EXPECT_GT(nans, 100U);
  EXPECT_EQ(facts.nans, 100 + nans);
  EXPECT_EQ(facts.infinities, 200 + infinities);
  EXPECT_EQ(facts.bytes, 5U);
}

// Three sums, so that their places are mixed up if anything is.
struct ThreeSums {
  Sums<float, 3> operator()(float x) const { return {{x, x * x, 1.0F}}; }
};

// The stated order, written out.
std::vector<double> sums_in_order(const BucketView& group, const std::vector<float>& values) {
  std::vector<double> totals(std::size_t{3} * group.tensors, 0.0);
  for (std::uint64_t c = 0; c < group.chunk_count; ++c) {
    const Chunk chunk = chunk_of(group, c);
    for (std::size_t s = 0; s < 3; ++s) {
      float lanes[32] = {};
      for (std::uint32_t j = 0; j < chunk.count; ++j) {
        const float x = values[chunk.begin + j];
        lanes[j % 32] += ThreeSums{}(std::isfinite(x) ? x : 0.0F).value[s];
      }
      for (std::size_t half = 16; half > 0; half /= 2) {
        for (std::size_t l = 0; l < half; ++l) lanes[l] += lanes[l + half];
      }
      totals[3 * chunk.tensor + s] += static_cast<double>(lanes[0]);
    }
  }
  return totals;
}

TEST_P(CudaElements, AreAddedUpInTheStatedOrder) {
  const BucketLayout layout(0, kAwkward);
  const std::vector<float> values = numbers(layout.elements(), false);
  const float* const from = values.data();
  for (const BucketView& group : views_of(layout)) {
    std::vector<double> totals(std::size_t{3} * group.tensors, -1.0);
    CompressStats facts;
    on_.sums_by_tensor(group, GradientWithResidual{from, nullptr}, ThreeSums{}, totals.data(),
                       &facts);
    EXPECT_EQ(totals, sums_in_order(group, values)) << "pieces of " << group.piece;
    EXPECT_EQ(facts.nans, static_cast<std::uint64_t>(std::count_if(
                              values.begin(), values.end(), [](float x) { return x != x; })));
  }
}

// Chunks of similar sums may be added in any order. Those that lie 2^57 apart must not be.
TEST(CudaSums, OfManyChunksHaveTheBitsOfAddingInTurn) {
  const BucketLayout layout(0, {std::size_t{kChunk} * 70 + 9});  // more than two warps read at once
  for (const int step : {0, 1, 3}) {
    std::vector<float> values = numbers(layout.elements());
    for (std::size_t i = 0; i < values.size(); ++i) {
      values[i] *= std::ldexp(1.0F, static_cast<int>(i / kChunk) % 20 * step - 20);
    }
    DeviceMemory scratch;
    std::vector<double> totals(3, -1.0);
    CudaPrimitives(nullptr, &scratch)
        .sums_by_tensor(layout.view(), GradientWithResidual{values.data(), nullptr}, ThreeSums{},
                        totals.data(), nullptr);
    EXPECT_EQ(totals, sums_in_order(layout.view(), values)) << step;
  }
}

__global__ void find_tensors_kernel(BucketView group, cuda::TensorRange* places) {
  const cuda::TensorRange place = cuda::tensor_at(group, 7 * std::uint64_t{blockIdx.x});
  if (threadIdx.x == blockIdx.x % kWarp) places[blockIdx.x] = place;
}

TEST(CudaTiles, FindTheirTensorAmongMany) {
  for (const std::size_t tensors : {1, 2, 32, 33, 1100}) {
    std::vector<std::size_t> sizes;
    for (std::size_t t = 0; t < tensors; ++t) sizes.push_back(1 + t % 3);
    const BucketLayout layout(0, sizes);
    const BucketView group = layout.view();
    std::vector<cuda::TensorRange> places(cuda::tiles_of(group.elements, 7));
    launch(Kernel{"find_tensors", &find_tensors_kernel},
           {static_cast<unsigned>(places.size()), kWarp}, nullptr, group, places.data());
    for (std::size_t j = 0; j < places.size(); ++j) {
      const std::uint32_t tensor = tensor_of(group, 7 * j);
      ASSERT_EQ(places[j].tensor, tensor) << j << " of " << tensors;
      ASSERT_EQ(places[j].begin, group.begins[tensor]);
      ASSERT_EQ(places[j].end, group.begins[tensor + 1]);
    }
  }
}

TEST(CudaPrimitivesOnNothing, LaunchNothing) {
  const BucketLayout layout(0, {0, 0});
  DeviceMemory scratch;
  const CudaPrimitives on(nullptr, &scratch);
  const GradientWithResidual source{nullptr, nullptr};
  on.for_each_element(layout.view(), [](std::uint64_t, std::uint32_t) {});
  on.sums_by_tensor(layout.view(), source, ThreeSums{}, nullptr, nullptr);
  EXPECT_EQ(scratch.size(), 0U);
}

TEST(LaunchShapes, HaveWholeWarpsAndNoMoreThanTheyNeed) {
  for (const std::uint64_t n : {std::uint64_t{1}, std::uint64_t{31}, std::uint64_t{33},
                                std::uint64_t{1000}, std::uint64_t{1} << 40, ~std::uint64_t{0}}) {
    const LaunchShape shape = shape_for(n);
    EXPECT_EQ(shape.block.x % kWarp, 0U);
    EXPECT_LE(shape.grid.x, 2048U);
    const std::uint64_t threads = std::uint64_t{shape.grid.x} * shape.block.x;
    EXPECT_TRUE(threads < n + 256 || shape.grid.x == 2048) << n;
  }
  EXPECT_EQ(shape_for_warps(~std::uint64_t{0}).grid.x, 2048U);
}

}  // namespace
}  // namespace mergewise
