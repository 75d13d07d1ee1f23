// SPDX-License-Identifier: Apache-2.0
// This file is compiled once per instruction set, which MERGEWISE_ISA names. It must not call
// inline code of a shared header or of the standard library, because the linker might then use an
// AVX-512 copy of that code on every CPU. A test checks this.
#include "kernels/primitives/host/top_k_loops.hpp"

#include "kernels/primitives/host/threshold_scan.hpp"

namespace mergewise::MERGEWISE_ISA {
namespace {

std::int32_t magnitude(float value) { return __builtin_bit_cast(std::int32_t, value) & 0x7fffffff; }

void add(float* __restrict sums, const float* __restrict addends, std::int64_t count) {
  for (std::int64_t i = 0; i < count; ++i) sums[i] += addends[i];
}

template <typename Index>
Collected collect(const CollectJob<Index>& given) {
  const CollectJob<Index> job = given;  // The output might alias the original.
  constexpr std::int64_t kSize = TileHits::kSize;
  std::int64_t taken = 0, ties = job.ties, nans = 0;
  TileHits hits;
  for (std::int64_t begin = 0; begin < job.count; begin += kSize) {
    prefetch_floats<kSize>(job.values + begin);
    const auto size =
        static_cast<std::uint32_t>(job.count - begin < kSize ? job.count - begin : kSize);
    if (job.addends != nullptr) {
      prefetch_floats<kSize>(job.addends + begin);
      add(job.sums + begin, job.addends + begin, size);
    }
    const std::uint32_t found =
        hits.find(job.values + begin, size, job.threshold + (ties == 0 ? 1 : 0));
    for (std::uint32_t hit = 0; hit < found; ++hit) {
      const std::int64_t i = begin + hits[hit];
      if (taken == job.room) {
        const std::int64_t end = begin + size;
        if (job.addends != nullptr) add(job.sums + end, job.addends + end, job.count - end);
        return {taken, nans, i};
      }
      const std::int32_t bits = magnitude(job.values[i]);
      job.out_values[taken] = job.values[i];
      job.out_indices[taken] =
          job.indices != nullptr ? job.indices[i] : static_cast<Index>(job.first + i);
      // Compilers leave sums of 0 and 1 without branches.
      const int tie = static_cast<int>(bits == job.threshold) & static_cast<int>(ties > 0);
      const int nan = static_cast<int>(bits > kInfinityBits);
      taken += tie + static_cast<int>(bits > job.threshold) - nan;
      ties -= tie;
      nans += nan;
    }
  }
  return {taken, nans, job.count};
}

void histogram(const HistogramJob& given) {
  const HistogramJob job = given;  // The bins might alias the original.
  const std::int32_t mask = (1 << job.bits) - 1;
  const auto count_one = [&job, mask](std::int64_t i, std::int64_t* bins) {
    const std::int32_t bits = magnitude(job.values[i]);
    const bool counts = (bits >> job.prefix_shift == job.prefix) & (bits <= kInfinityBits);
    // Values with few bits share their last digit, and adding 0 to its bin would wait for it too.
    const std::int32_t elsewhere =
        static_cast<std::int32_t>(i & 255) & (static_cast<std::int32_t>(counts) - 1);
    bins[((bits >> job.shift) ^ elsewhere) & mask] += counts ? 1 : 0;
  };
  std::int64_t* const second = job.copies == 2 ? job.bins + mask + 1 : job.bins;
  std::int64_t i = 0;
  for (; i + 2 <= job.count; i += 2) {
    count_one(i, job.bins);
    count_one(i + 1, second);
  }
  if (i < job.count) count_one(i, job.bins);
}

constexpr TopKLoops kLoops{collect<std::int32_t>, collect<std::int64_t>, histogram, add};

}  // namespace

const TopKLoops& top_k_loops() { return kLoops; }

}  // namespace mergewise::MERGEWISE_ISA
