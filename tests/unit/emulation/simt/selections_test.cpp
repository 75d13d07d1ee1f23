// SPDX-License-Identifier: Apache-2.0
// Top-k, thresholds and the scans below them on CUDA, against plain loops.
#include "kernels/primitives/cuda/cuda_primitives.cuh"
#include "tests/contract/compressors/hard_selections.hpp"
#include "tests/unit/emulation/simt/layouts.hpp"
#include "tests/unit/emulation/simt/orders.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>
#include <vector>

namespace mergewise {
namespace {

struct Selection {
  std::vector<std::int64_t> indices;
  std::vector<std::uint32_t> values;  // their bits
  std::uint64_t selected = 99;
  std::uint64_t nans = 0;
  std::uint64_t infinities = 0;
  friend bool operator==(const Selection&, const Selection&) = default;
};

Selection plain_top_k(const std::vector<float>& values, std::uint64_t k) {
  std::vector<std::int64_t> order;
  Selection top;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (std::isnan(values[i])) {
      ++top.nans;
    } else {
      order.push_back(static_cast<std::int64_t>(i));
    }
  }
  const auto magnitude = [&](std::int64_t i) {
    return std::fabs(values[static_cast<std::size_t>(i)]);
  };
  std::stable_sort(order.begin(), order.end(),
                   [&](std::int64_t a, std::int64_t b) { return magnitude(a) > magnitude(b); });
  order.resize(std::min<std::size_t>(k, order.size()));
  std::sort(order.begin(), order.end());
  top.selected = order.size();
  for (const std::int64_t i : order) {
    top.values.push_back(bits_of(values[static_cast<std::size_t>(i)]));
  }
  top.indices = order;
  top.indices.resize(k, kNoIndex);
  top.values.resize(k, 0);
  for (const float value : values) top.infinities += std::isinf(value) ? 1 : 0;
  if (k == 0) top.nans = top.infinities = 0;  // nothing is looked at
  return top;
}

template <typename Index>
Selection cuda_top_k(const std::vector<float>& values, std::uint64_t k, DeviceMemory& scratch) {
  std::vector<Index> indices(k + 1, 55);
  std::vector<float> sent(k + 1, 55.0F);
  const SparseEntries entries{reinterpret_cast<std::byte*>(indices.data()),
                              reinterpret_cast<std::byte*>(sent.data()), sizeof(Index)};
  Selection top;
  CompressStats facts;
  CudaPrimitives(nullptr, &scratch)
      .top_k(values.data(), values.size(), k, entries, &facts, &top.selected);
  EXPECT_EQ(indices.back(), 55) << "nothing is written behind k entries";
  EXPECT_EQ(sent.back(), 55.0F);
  top.indices.assign(indices.begin(), indices.end() - 1);
  for (std::uint64_t j = 0; j < k; ++j) top.values.push_back(bits_of(sent[j]));
  top.nans = facts.nans;
  top.infinities = facts.infinities;
  return top;
}

void expect_top_k(const std::vector<float>& values, DeviceMemory& scratch) {
  const std::uint64_t n = values.size();
  for (const std::uint64_t k : {std::uint64_t{0}, std::uint64_t{1}, n / 100, n / 2, n, n + 3}) {
    SCOPED_TRACE(testing::Message() << "k = " << k << " of " << n);
    const Selection expected = plain_top_k(values, k);
    EXPECT_EQ(cuda_top_k<std::int32_t>(values, k, scratch), expected);
    if (k % 2 == 1) {
      EXPECT_EQ(cuda_top_k<std::int64_t>(values, k, scratch), expected);
    }
  }
}

void fill_with_large_values(DeviceMemory& scratch, std::uint64_t n) {
  const std::uint64_t bytes = CudaPrimitives::top_k_scratch(n);
  std::fill_n(scratch.at_least(bytes), bytes, std::byte{0x7E});
}

class CudaTopK : public InEveryOrder {
 protected:
  DeviceMemory scratch_;  // NOLINT(cppcoreguidelines-non-private-member-variables-in-classes)
};
INSTANTIATE_TEST_SUITE_P(Orders, CudaTopK, every_order(), order_name);

TEST_P(CudaTopK, SelectsAsAStableSortDoes) {
  for (const std::size_t n : {0, 1, 7, 8, 33, 1023, 1024, 1025, 3001}) {
    expect_top_k(numbers(n), scratch_);
    expect_top_k(numbers(n, false), scratch_);
  }
}

TEST_P(CudaTopK, TakesTiesFromTheFront) {
  std::vector<float> values(2500, 0.0F);
  expect_top_k(values, scratch_);
  for (std::size_t i = 0; i < values.size(); ++i) values[i] = i % 3 == 0 ? -1.5F : 1.5F;
  expect_top_k(values, scratch_);
  for (std::size_t i = 0; i < values.size(); i += 7) values[i] = 2.0F;  // above all ties
  expect_top_k(values, scratch_);
}

// They differ in each digit that a histogram looks at.
TEST_P(CudaTopK, TellsNeighboursApart) {
  for (const unsigned step : {0U, 10U, 20U}) {
    std::vector<float> values;
    for (std::uint32_t i = 0; i < 1200; ++i) {
      values.push_back(float_of(0x3F800000 + ((i * 7919 % 500) << step)));
    }
    expect_top_k(values, scratch_);
  }
}

TEST_P(CudaTopK, OfNoNumbersIsNothing) {
  expect_top_k(std::vector<float>(1100, std::nanf("")), scratch_);
}

TEST_P(CudaTopK, OfLargeGroupsDoesNotDependOnItsSample) {
  for (const auto& [name, values] : test::hard_selections(numbers(cuda::kHeldByBlock + 77))) {
    // Sanitizers run only the random order, and have no time for all variants.
    if (GetParam() != simt::ThreadOrder::kForward && name != "some not finite") continue;
    // The last two are refined by more kernels, and the very last has no sampled bound.
    for (const std::uint64_t k : {16, 160, 3000, 16300}) {
      if (GetParam() != simt::ThreadOrder::kForward && k != 160) continue;
      fill_with_large_values(scratch_, values.size());
      EXPECT_EQ(cuda_top_k<std::int64_t>(values, k, scratch_), plain_top_k(values, k))
          << name << ", k = " << k;
    }
  }
}

// For the second k, refine_search_kernel searches all elements again.
TEST(CudaTopKSample, IsFoundToBeMisleading) {
  std::vector<float> values = numbers(cuda::kHeldByBlock + 77);
  for (std::uint32_t j = 0; j < 1000; ++j) {
    values[cuda::sampled_place(values.size(), j)] = static_cast<float>(100 + j);
  }
  for (const auto& [k, is_misleading] : {std::pair{16U, false}, {1100U, true}}) {
    DeviceMemory scratch;
    EXPECT_EQ(cuda_top_k<std::int32_t>(values, k, scratch), plain_top_k(values, k));
    const auto* const state = reinterpret_cast<const cuda::SpanState*>(scratch.at_least(0));
    EXPECT_EQ(state->after[0].ignores_lists != 0, is_misleading) << k;
  }
}

// Returns the probability that at least `least` of `trials` succeed.
double binomial_tail(std::uint32_t trials, double p, std::uint32_t least) {
  double sum = 0;
  for (std::uint32_t j = least; j <= trials; ++j) {
    sum += std::exp(std::lgamma(trials + 1) - std::lgamma(j + 1) - std::lgamma(trials - j + 1) +
                    j * std::log(p) + (trials - j) * std::log1p(-p));
  }
  return sum;
}

TEST(CudaTopKSample, SeldomGivesTooHighABound) {
  EXPECT_LT(binomial_tail(cuda::kSampleGroups, cuda::kHighEstimates, cuda::kRankOfBound), 1e-8);
  for (const double density : {1e-6, 0.001, 0.01, 0.25, 0.9}) {
    const std::uint32_t rank =
        cuda::rank_of_estimate(1'000'000, static_cast<std::uint64_t>(density * 1e6));
    EXPECT_LE(binomial_tail(cuda::kSamplesOfGroup, density, rank), cuda::kHighEstimates);
    EXPECT_GT(binomial_tail(cuda::kSamplesOfGroup, density, rank - 1), cuda::kHighEstimates);
  }
  EXPECT_GT(cuda::rank_of_estimate(1000, 999), cuda::kSamplesOfGroup);
}

TEST(CudaTopKScratch, IsWhatIsAnnounced) {
  DeviceMemory scratch;
  (void)cuda_top_k<std::int32_t>(numbers(3000), 30, scratch);
  EXPECT_EQ(scratch.size(), 0U);
  (void)cuda_top_k<std::int32_t>(numbers(33000), 30, scratch);
  EXPECT_EQ(scratch.size(), CudaPrimitives::top_k_scratch(33000));
}

// Beyond 2^31 elements, without their memory.
TEST(CudaTopKOfHugeGroups, HasSpansForAllElements) {
  for (const std::uint64_t n : {(std::uint64_t{1} << 24) + 1, (std::uint64_t{1} << 33) + 1}) {
    const cuda::Spans spans(n);
    EXPECT_LE(spans.count, cuda::kMaxSpans);
    EXPECT_GE(std::uint64_t{spans.count} * spans.length, n);
    EXPECT_LT(std::uint64_t{spans.count - 1} * spans.length, n);
    EXPECT_LT(cuda::Spans::bytes(n), 4 * n + n / 10);
    EXPECT_GE(cuda::Spans::bytes(n), cuda::Spans::bytes(n - 1));
    EXPECT_LT(cuda::sampled_place(n, cuda::kBoundSamples - 1), n);
  }
}

// Only buckets of over 2^24 elements have spans of several steps, so this test sets their length.
TEST_P(CudaTopK, ListsLongSpans) {
  std::vector<float> values = numbers(5 * cuda::kSpanStep + 700);
  for (std::size_t i = 3000; i < 5500; ++i) values[i] *= 1000;
  constexpr std::uint64_t kSelected = 200;
  std::vector<std::int64_t> indices(kSelected);
  std::vector<float> sent(kSelected);
  const cuda::Selection selection{
      values.size(),
      kSelected,
      {reinterpret_cast<std::byte*>(indices.data()), reinterpret_cast<std::byte*>(sent.data()), 8},
      nullptr,
      nullptr};
  cuda::Spans spans(values.size());
  spans.length = 3 * cuda::kSpanStep;
  spans.count = 2;
  fill_with_large_values(scratch_, 2 * values.size());
  spans.place_in(scratch_.at_least(0));
  cuda::select_from_spans(cuda::PlainInput{values.data()}, selection, spans, nullptr);
  EXPECT_EQ(indices, plain_top_k(values, kSelected).indices);
}

TEST_P(CudaTopK, ThresholdsAreThoseOfTheSample) {
  constexpr RngKey kKey{.seed = 4, .iteration = 1, .tensor = 0, .stream = 3};
  for (const std::vector<std::size_t>& sizes :
       {kAwkward, std::vector<std::size_t>{70000}, std::vector<std::size_t>{1, 2, 3}}) {
    const BucketLayout layout(1, sizes);
    const BucketView group = layout.view();
    const std::vector<float> values = numbers(layout.elements());
    for (const double density : {0.001, 0.05, 1.0}) {
      std::vector<float> expected;
      for (std::uint32_t t = 0; t < group.tensors; ++t) {
        const Sample sample = sample_of(count_of(group, t), density,
                                        draw_block(rng_key_of(group, kKey, t), 0).word[0]);
        std::vector<float> sampled;
        for (std::uint64_t j = 0; j < sample.count; ++j) {
          sampled.push_back(std::fabs(values[begin_of(group, t) + sample.place(j)]));
        }
        std::sort(sampled.begin(), sampled.end(), std::greater<>());
        expected.push_back(sampled[sample.selected - 1]);
      }
      std::vector<float> thresholds(group.tensors, -1.0F);
      std::vector<float> room(layout.elements());
      const float* const from = values.data();
      CudaPrimitives(nullptr, nullptr)
          .sampled_thresholds(
              group, kKey, density, [=](std::uint64_t i) { return std::fabs(from[i]); },
              thresholds.data(), room.data());
      EXPECT_EQ(thresholds, expected) << density;
    }
  }
}

__global__ void scan_kernel(const unsigned* values, unsigned* before, unsigned* all) {
  for (unsigned round = 0; round < 2; ++round) {
    const auto scanned = cuda::block_scan(values[threadIdx.x] + round);
    before[threadIdx.x] = scanned.before;
    all[threadIdx.x] = scanned.all;
  }
}

TEST_P(CudaTopK, BlocksScanWhatTheirThreadsHave) {
  for (const unsigned threads : {32U, 96U, 256U, 1024U}) {
    std::vector<unsigned> values(threads);
    for (unsigned t = 0; t < threads; ++t) values[t] = t * t % 11;
    std::vector<unsigned> before(threads);
    std::vector<unsigned> all(threads);
    launch(Kernel{"scan", &scan_kernel}, {1, threads}, nullptr, values.data(), before.data(),
           all.data());
    unsigned sum = 0;
    for (unsigned t = 0; t < threads; ++t) {
      ASSERT_EQ(before[t], sum);
      sum += values[t] + 1;
    }
    EXPECT_EQ(all, std::vector<unsigned>(threads, sum));
  }
}

}  // namespace
}  // namespace mergewise
