// SPDX-License-Identifier: Apache-2.0
// The mean of all ranks' sparse entries in one launch. Indices ascend, so a block can own a range
// of elements: it finds each rank's entries there, adds them up in shared memory in the order of
// the ranks, and writes the range once.
#pragma once

#include "kernels/primitives/cuda/tiles.cuh"
#include "kernels/primitives/sparse_entries.hpp"

#include <cstdint>

// Offsets within a tile are small, and a GPU multiplies 32 bits faster than 64.
// NOLINTBEGIN(bugprone-implicit-widening-of-multiplication-result)
namespace mergewise::cuda {

constexpr unsigned kRangeThreads = 256;
constexpr unsigned kRangeOfThread = 32;
/// Its sums take 32 KiB of shared memory.
constexpr std::uint32_t kRange = kRangeOfThread * kRangeThreads;

/// The first of the entries from `low` to `high` whose index is not below `element`, or `high`.
/// kNoIndex counts as the largest. All lanes call this alike, and each probes one entry.
__device__ inline std::uint64_t first_entry_from(const SparseEntries& entries, std::uint64_t low,
                                                 std::uint64_t high, std::uint64_t element) {
  while (low < high) {
    const std::uint64_t step = tiles_of(high - low, kWarp);
    const std::uint64_t j = low + (lane_of_warp() + 1) * step - 1;
    const bool below = j < high && static_cast<std::uint64_t>(entries.index(j)) < element;
    low += step * static_cast<unsigned>(__popc(__ballot_sync(kFullWarp, below ? 1 : 0)));
    high = low + step - 1 < high ? low + step - 1 : high;
  }
  return low;
}

/// A rank's entries in a block's range.
struct EntriesInRange {
  SparseEntries entries;
  std::uint64_t begin;
  std::uint32_t count;
};

template <typename Entries>
__device__ EntriesInRange entries_in_range(const Entries& entries, std::uint32_t rank,
                                           std::uint64_t most, std::uint64_t first) {
  const SparseEntries own = entries(rank);
  const std::uint64_t said = entries.count(rank);
  const std::uint64_t count = said < most ? said : most;
  const std::uint64_t begin = first_entry_from(own, 0, count, first);
  const std::uint64_t end =
      first_entry_from(own, begin, begin + at_most(kRange, count - begin), first + kRange);
  return {own, begin, static_cast<std::uint32_t>(end - begin)};
}

/// Copies the first `count` of a block's sums.
__device__ inline void write_range(const float* sums, std::uint32_t count, float* to) {
  if (count == kRange && is_aligned_for<Sixteen>(to)) {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kRange; j += 4 * kRangeThreads) {
      const auto four = aligned_load<Sixteen>(sums + 4 * threadIdx.x + j);
      store_four(to + 4 * threadIdx.x + j, four.values[0], four.values[1], four.values[2],
                 four.values[3]);
    }
  } else {
    for (std::uint32_t j = threadIdx.x; j < count; j += kRangeThreads) to[j] = sums[j];
  }
}

/// A block of kRangeThreads for each kRange elements, with as many floats of dynamic shared memory.
template <typename Entries>
__global__ void mean_of_ascending_kernel(std::uint64_t n, std::uint64_t count, std::uint32_t ranks,
                                         Entries entries, float factor, float* mean) {
  constexpr unsigned kAtOnce = kRangeThreads / kWarp;  // A warp searches for each of these ranks.
  __shared__ EntriesInRange of_ranks[kAtOnce];
  float* const sums = dynamic_shared<float>();
  const std::uint64_t first = std::uint64_t{blockIdx.x} * kRange;
  const unsigned warp = threadIdx.x / kWarp;
  MERGEWISE_UNROLL_ALL
  for (unsigned j = 0; j < kRange; j += 4 * kRangeThreads) {
    aligned_store(sums + 4 * threadIdx.x + j, Sixteen{});
  }
  for (std::uint32_t done = 0; done < ranks; done += kAtOnce) {
    if (done + warp < ranks) {
      const EntriesInRange found = entries_in_range(entries, done + warp, count, first);
      if (lane_of_warp() == 0) of_ranks[warp] = found;
    }
    __syncthreads();
    MERGEWISE_NO_UNROLL
    for (unsigned r = 0; r < at_most(kAtOnce, ranks - done); ++r) {
      const EntriesInRange& own = of_ranks[r];
      for (std::uint32_t j = threadIdx.x; j < own.count; j += kRangeThreads) {
        const auto place = static_cast<std::uint64_t>(own.entries.index(own.begin + j)) - first;
        const float value = own.entries.value(own.begin + j);
        if (place < kRange) sums[place] += factor * (value / static_cast<float>(ranks));
      }
      __syncthreads();
    }
  }
  write_range(sums, at_most(kRange, n - first), mean + first);
}

}  // namespace mergewise::cuda
// NOLINTEND(bugprone-implicit-widening-of-multiplication-result)
