// SPDX-License-Identifier: Apache-2.0
// Computes the mean of the ranks' sparse messages in one kernel launch. Indices ascend, so each
// block can own a range of elements. It finds the entries of 64 ranks in that range at once, loads
// them together, sums them in shared memory in rank order, and writes the range once.
#pragma once

#include "kernels/primitives/cuda/scan.cuh"
#include "kernels/primitives/cuda/tiles.cuh"
#include "kernels/primitives/overflow_flags.hpp"
#include "kernels/primitives/sparse_entries.hpp"

#include <cstdint>

// Offsets within a tile are small, and a GPU multiplies 32 bits faster than 64.
// NOLINTBEGIN(bugprone-implicit-widening-of-multiplication-result)
namespace mergewise::cuda {

constexpr unsigned kRangeWarps = 8;
constexpr unsigned kRangeThreads = kRangeWarps * kWarp;
constexpr unsigned kRangeOfThread = 32;
/// The elements per block. Their sums take 32 KiB of shared memory.
constexpr std::uint32_t kRange = kRangeOfThread * kRangeThreads;
constexpr unsigned kRanksAtOnce = 64;

/// Returns the first of `high` entries whose index is at least `element`, or else `high`. kNoIndex
/// counts as the largest index. Each team of `lanes` lanes has a search of its own, in which each
/// lane probes one entry per step. All lanes of the warp must call this.
__device__ inline std::uint64_t first_entry_from(const SparseEntries& entries, std::uint64_t high,
                                                 std::uint64_t element, unsigned lanes) {
  const unsigned lane = lane_of_warp() & (lanes - 1);
  const unsigned team = kFullWarp >> (kWarp - lanes) << (lane_of_warp() - lane);
  // The probes cut the rest into lanes + 1 parts. This is rounded up, so that the last is not
  // larger.
  const std::uint32_t part = (1U << 16) / (lanes + 1) + 1;
  std::uint64_t low = 0;
  while (__any_sync(kFullWarp, low < high ? 1 : 0) != 0) {
    const std::uint64_t step = ((high - low) * part >> 16) + 1;
    const std::uint64_t j = low + (lane + 1) * step - 1;
    const bool below = j < high && static_cast<std::uint64_t>(entries.index(j)) < element;
    low += step * static_cast<unsigned>(__popc(__ballot_sync(kFullWarp, below ? 1 : 0) & team));
    high = low + step - 1 < high ? low + step - 1 : high;
  }
  return low;
}

/// The entries of up to kRanksAtOnce ranks in a block's range, numbered rank after rank.
struct EntriesInRange {
  std::uint64_t bounds[2 * kRanksAtOnce];  ///< each rank's first entry, and the one after its last
  std::uint32_t before[kRanksAtOnce + 1];  ///< how many the earlier ranks have

  /// All threads of the block must call this, for an object in shared memory.
  template <typename Entries>
  __device__ void find(const Entries& entries, std::uint64_t max_count, std::uint32_t first_rank,
                       unsigned ranks, std::uint64_t first) {
    unsigned lanes = kWarp;
    while (2 * ranks * lanes > kRangeThreads) lanes /= 2;
    const unsigned search = threadIdx.x / lanes;
    const std::uint32_t rank = first_rank + at_most(ranks - 1, search / 2);
    const std::uint64_t received = search < 2 * ranks ? entries.count(rank) : 0;
    const std::uint64_t found =
        first_entry_from(entries(rank), received < max_count ? received : max_count,
                         first + search % 2 * kRange, lanes);
    if (threadIdx.x % lanes == 0) bounds[search] = found;
    __syncthreads();
    if (threadIdx.x < kWarp) {
      const auto length = [&](unsigned r) {
        const bool has_some = r < ranks && bounds[2 * r] < bounds[2 * r + 1];
        return has_some ? at_most(kRange, bounds[2 * r + 1] - bounds[2 * r]) : 0;
      };
      const std::uint32_t odd = length(2 * threadIdx.x + 1);
      const std::uint32_t end = warp_scan(length(2 * threadIdx.x) + odd);
      before[2 * threadIdx.x + 1] = end - odd;
      before[2 * threadIdx.x + 2] = end;
      if (threadIdx.x == 0) before[0] = 0;
    }
    __syncthreads();
  }

  __device__ std::uint32_t count() const { return before[kRanksAtOnce]; }
  __device__ unsigned rank_of(std::uint32_t number) const {
    unsigned rank = 0;
    MERGEWISE_UNROLL_ALL
    for (unsigned half = kRanksAtOnce / 2; half > 0; half /= 2) {
      if (before[rank + half] <= number) rank += half;
    }
    return rank;
  }
};

/// One thread's part of the entries that a block adds at once.
struct Batch {
  static constexpr unsigned kOfThread = 4;
  static constexpr unsigned kSize = kOfThread * kRangeThreads;
  static constexpr unsigned kAdded = kRanksAtOnce;  ///< replaces the rank of what is done
  /// With more, a Hopper's shared memory would hold one block fewer.
  static constexpr unsigned kClaims = 768;

  unsigned rank[kOfThread];
  std::uint32_t place[kOfThread];  ///< within the range
  float value[kOfThread];

  __device__ static unsigned number_of(unsigned e) { return e * kRangeThreads + threadIdx.x; }

  /// Adds the entries of one rank after the other. All threads of the block must call this.
  __device__ void add_by_rank(unsigned first_rank, unsigned last_rank, float* sums) const {
    MERGEWISE_NO_UNROLL
    for (unsigned r = first_rank; r <= last_rank; ++r) {
      MERGEWISE_UNROLL_ALL
      for (unsigned e = 0; e < kOfThread; ++e) {
        if (rank[e] == r) sums[place[e]] += value[e];
      }
      __syncthreads();
    }
  }

  /// Adds the earliest remaining entry of many places, whatever its rank, and returns whether any
  /// are left in the block. Places share the kClaims `claims`, which start as 0. `round` is larger
  /// in each call, so that old claims lose. All threads of the block must call this.
  __device__ bool add_earliest(std::uint32_t round, unsigned* claims, float* sums) {
    const auto claim_of = [&](unsigned e) { return round * kSize + (kSize - 1 - number_of(e)); };
    MERGEWISE_UNROLL_ALL
    for (unsigned e = 0; e < kOfThread; ++e) {
      if (rank[e] != kAdded) atomicMax(&claims[place[e] % kClaims], claim_of(e));
    }
    __syncthreads();
    bool has_more = false;
    MERGEWISE_UNROLL_ALL
    for (unsigned e = 0; e < kOfThread; ++e) {
      if (rank[e] != kAdded && claims[place[e] % kClaims] == claim_of(e)) {
        sums[place[e]] += value[e];
        rank[e] = kAdded;
      }
      has_more = has_more || rank[e] != kAdded;
    }
    return block_any<kRangeWarps>(has_more);
  }
};

/// Loads the entries with the numbers from `done` on, as their shares of the mean. All loads are in
/// flight together.
template <typename Entries>
__device__ Batch load_batch(const Entries& entries, const EntriesInRange& found,
                            std::uint32_t first_rank, std::uint32_t done, std::uint64_t first,
                            float ranks, float factor) {
  Batch batch{};
  MERGEWISE_UNROLL_ALL
  for (unsigned e = 0; e < Batch::kOfThread; ++e) {
    const std::uint32_t number = done + Batch::number_of(e);
    batch.rank[e] = Batch::kAdded;
    if (number >= found.count()) continue;
    const unsigned rank = batch.rank[e] = found.rank_of(number);
    const SparseEntries own = entries(first_rank + rank);
    const std::uint64_t j = found.bounds[2 * rank] + (number - found.before[rank]);
    batch.place[e] = static_cast<std::uint32_t>(own.index(j));
    batch.value[e] = own.value(j);
  }
  MERGEWISE_UNROLL_ALL
  for (unsigned e = 0; e < Batch::kOfThread; ++e) {
    batch.place[e] -= static_cast<std::uint32_t>(first);
    if (batch.place[e] >= kRange) batch.rank[e] = Batch::kAdded;  // The message is damaged.
    if (batch.rank[e] != Batch::kAdded) batch.value[e] = factor * (batch.value[e] / ranks);
  }
  return batch;
}

/// Copies the first `count` of a block's sums.
__device__ inline void write_range(const float* sums, std::uint32_t count, float* to) {
  if (count == kRange && is_aligned_for<AlignedFloat4>(to)) {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kRange; j += 4 * kRangeThreads) {
      const auto four = aligned_load<AlignedFloat4>(sums + 4 * threadIdx.x + j);
      store_four(to + 4 * threadIdx.x + j, four.values[0], four.values[1], four.values[2],
                 four.values[3]);
    }
  } else {
    for (std::uint32_t j = threadIdx.x; j < count; j += kRangeThreads) to[j] = sums[j];
  }
}

/// Launch one block of kRangeThreads per kRange elements, with kRange floats of dynamic shared
/// memory. If one of the flags is set, the mean is NaN.
/// It reads 8 bytes per entry of all ranks, and writes 4 per element.
template <typename Entries>
__global__ void mean_of_ascending_kernel(std::uint64_t n, std::uint64_t count, std::uint32_t ranks,
                                         Entries entries, float factor, OverflowFlags flags,
                                         float* mean) {
  // Sparse ranks seldom share a place, so a few rounds replace a barrier for each rank. A round
  // costs as much as two or three ranks.
  constexpr unsigned kRounds = 6;
  constexpr unsigned kFewRanks = 16;
  __shared__ EntriesInRange found;
  __shared__ unsigned claims[Batch::kClaims];
  float* const sums = dynamic_shared<float>();
  const std::uint64_t first = std::uint64_t{blockIdx.x} * kRange;
  // Nothing waits for this load until the end.
  const std::uint64_t flag =
      threadIdx.x < flags.count ? flags.first[threadIdx.x * flags.stride] : 0;
  MERGEWISE_UNROLL_ALL
  for (unsigned j = 0; j < kRange; j += 4 * kRangeThreads) {
    aligned_store(sums + 4 * threadIdx.x + j, AlignedFloat4{});
  }
  for (unsigned j = 0; j < Batch::kClaims; j += kRangeThreads) claims[j + threadIdx.x] = 0;
  std::uint32_t round = 0;
  MERGEWISE_NO_UNROLL
  for (std::uint32_t first_rank = 0; first_rank < ranks; first_rank += kRanksAtOnce) {
    found.find(entries, count, first_rank, at_most(kRanksAtOnce, ranks - first_rank), first);
    const std::uint32_t all = found.count();
    MERGEWISE_NO_UNROLL
    for (std::uint32_t done = 0; done < all; done += Batch::kSize) {
      Batch batch =
          load_batch(entries, found, first_rank, done, first, static_cast<float>(ranks), factor);
      const unsigned low = found.rank_of(done);
      const unsigned high = found.rank_of(at_most(all, done + Batch::kSize) - 1);
      bool has_more = true;
      MERGEWISE_NO_UNROLL
      for (unsigned r = 0; high - low >= kFewRanks && r < kRounds && has_more; ++r) {
        has_more = batch.add_earliest(++round, claims, sums);
      }
      if (has_more) batch.add_by_rank(low, high, sums);
    }
  }
  const std::uint32_t elements = at_most(kRange, n - first);
  __syncthreads();  // between two calls of block_any()
  if (block_any<kRangeWarps>(flag != 0 || flags.any(kRangeThreads + threadIdx.x, kRangeThreads))) {
    for (std::uint32_t j = threadIdx.x; j < elements; j += kRangeThreads) {
      mean[first + j] = quiet_nan();
    }
    return;
  }
  write_range(sums, elements, mean + first);
}

}  // namespace mergewise::cuda
// NOLINTEND(bugprone-implicit-widening-of-multiplication-result)
