// SPDX-License-Identifier: Apache-2.0
// Computes prefix sums over the threads of a block, and uses them to find the k-th largest element
// in a histogram. It replaces cub::BlockScan, which does not compile without nvcc.
#pragma once

#include "bench/device/cuda/runtime.cuh"

#include <cstdint>

namespace mergewise::cuda {

/// Returns the inclusive prefix sum over the warp. All lanes must call this.
template <typename T>
__device__ T warp_scan(T value) {
  for (unsigned distance = 1; distance < kWarp; distance *= 2) {
    const T before = __shfl_up_sync(kFullWarp, value, distance);
    if (lane_of_warp() >= distance) value += before;
  }
  return value;
}

template <typename T>
struct Scanned {
  T before;  ///< the sum over the earlier threads
  T all;     ///< the sum over the whole block
};

/// Computes an exclusive prefix sum of integers. All threads of the block must call this. The block
/// is one-dimensional and consists of whole warps.
template <typename T>
__device__ Scanned<T> block_scan(T value) {
  __shared__ T of_warps[kWarp];
  const unsigned warp = threadIdx.x / kWarp;
  const unsigned warps = blockDim.x / kWarp;
  const T inclusive = warp_scan(value);
  if (lane_of_warp() == kWarp - 1) of_warps[warp] = inclusive;
  __syncthreads();
  if (warp == 0) of_warps[threadIdx.x] = warp_scan(threadIdx.x < warps ? of_warps[threadIdx.x] : 0);
  __syncthreads();
  const T before = inclusive - value + (warp > 0 ? of_warps[warp - 1] : 0);
  const T all = of_warps[kWarp - 1];
  __syncthreads();  // before the next call writes them
  return {before, all};
}

/// Returns whether the condition holds in any thread. All threads of the block, which has kWarps
/// warps, must call this. It is a barrier, and two calls need another one between them.
template <unsigned kWarps>
__device__ bool block_any(bool condition) {
  __shared__ unsigned of_warps[kWarps];
  const unsigned lanes = __ballot_sync(kFullWarp, condition ? 1 : 0);
  if (lane_of_warp() == 0) of_warps[threadIdx.x / kWarp] = lanes;
  __syncthreads();
  unsigned all = 0;
  MERGEWISE_UNROLL_ALL
  for (unsigned w = 0; w < kWarps; ++w) all |= of_warps[w];
  return all != 0;
}

/// The location of the `wanted`-th largest element in a histogram.
struct Found {
  std::uint32_t bin;
  std::uint64_t wanted;  ///< the element's rank within that bin
  std::uint64_t count;   ///< of that bin
};

/// Finds the `wanted`-th largest element, or the smallest if there are fewer, and calls
/// found(Found) in one thread. It calls nothing for an empty histogram. Returns the number of
/// elements. All threads of the block must call this. `bins` is a multiple of the block size, and
/// `histogram` is visible to all threads.
template <typename Count, typename F>
__device__ std::uint64_t find_bin(const Count* histogram, std::uint32_t bins, std::uint64_t wanted,
                                  const F& found) {
  // Thread 0 has the largest bins.
  const std::uint32_t each = bins / blockDim.x;
  const std::uint32_t end = bins - threadIdx.x * each;
  std::uint64_t own = 0;
  for (std::uint32_t b = end - each; b < end; ++b) own += histogram[b];
  const Scanned<std::uint64_t> scanned = block_scan(own);
  if (wanted > scanned.all) wanted = scanned.all;
  std::uint64_t above = scanned.before;
  if (above < wanted && wanted <= above + own) {
    std::uint32_t bin = end - 1;
    while (above + histogram[bin] < wanted) above += histogram[bin--];
    found(Found{bin, wanted - above, histogram[bin]});
  }
  return scanned.all;
}

}  // namespace mergewise::cuda
