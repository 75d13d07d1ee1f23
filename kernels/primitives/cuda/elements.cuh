// SPDX-License-Identifier: Apache-2.0
// Implements the element-wise kernels, which apply a function to every element in a grid-stride
// loop with coalesced accesses. It also counts NaNs and infinities for the other kernels.
// thrust::for_each_n (par_nosync) could replace for_each_kernel, but not the kernels that count,
// and it does not compile without nvcc.
#pragma once

#include "bench/device/cuda/launch.cuh"
#include "bench/device/cuda/runtime.cuh"
#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/compress_stats.hpp"
#include "kernels/primitives/finite.hpp"
#include "kernels/primitives/overflow_flags.hpp"

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace mergewise::cuda {

/// This takes one instruction per value: a finite number times 0 is 0, and anything else gives NaN.
template <unsigned kCount>
__device__ bool all_finite(const float (&values)[kCount]) {
  float sum = 0;
  MERGEWISE_UNROLL_ALL
  for (unsigned j = 0; j < kCount; ++j) sum = fmaf(values[j], 0, sum);
  return sum == 0;
}

/// Counts the NaNs and infinities that one thread has seen.
struct Counts {
  unsigned nans = 0;
  unsigned infinities = 0;

  __device__ void add(float x) {
    nans += is_nan(x) ? 1 : 0;
    infinities += is_infinite(x) ? 1 : 0;
  }
  /// Counts x if it is not finite, and then returns 0. Otherwise it returns x.
  __device__ float clean(float x) {
    add(x);
    return finite_or_zero(x);
  }

  /// These overloads take several elements, and are fast if all are finite.
  template <unsigned kCount>
  __device__ void add(const float (&values)[kCount]) {
    if (all_finite(values)) return;
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; ++j) add(values[j]);
  }
  template <unsigned kCount>
  __device__ void clean(float (&values)[kCount]) {
    if (all_finite(values)) return;
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; ++j) values[j] = clean(values[j]);
  }
};

/// Returns the sum over the warp in lane 0. All lanes must call this.
template <typename T>
__device__ T warp_sum(T value) {
  for (unsigned half = kWarp / 2; half > 0; half /= 2) {
    value += __shfl_down_sync(kFullWarp, value, half);
  }
  return value;
}

/// Adds the warp's counts to `stats`, unless that is null. All lanes must call this. Returns
/// whether any lane has counted something.
__device__ inline bool add_counts(const Counts& counts, CompressStats* stats) {
  if (__any_sync(kFullWarp, counts.nans > 0 || counts.infinities > 0 ? 1 : 0) == 0) return false;
  if (stats == nullptr) return true;
  const std::uint64_t nans = warp_sum(std::uint64_t{counts.nans});
  const std::uint64_t infinities = warp_sum(std::uint64_t{counts.infinities});
  if (lane_of_warp() == 0 && nans > 0) add_atomically(&stats->nans, nans);
  if (lane_of_warp() == 0 && infinities > 0) add_atomically(&stats->infinities, infinities);
  return true;
}

/// The indices begin, begin + step, and so on, below `end`.
struct Strided {
  std::uint64_t begin;
  std::uint64_t step;
  std::uint64_t end;
};
__device__ inline Strided of_grid(std::uint64_t count) {
  return {grid_thread(), grid_threads(), count};
}

/// Calls use(i, load(i)) for each index. It issues kAhead loads before the first use, because one
/// load in flight per thread would not saturate the memory bandwidth.
template <unsigned kAhead = 4, typename Load, typename Use>
__device__ void for_each_loaded(const Strided& places, const Load& load, const Use& use) {
  for (std::uint64_t i = places.begin; i < places.end; i += kAhead * places.step) {
    decltype(load(i)) loaded[kAhead] = {};
    MERGEWISE_UNROLL_ALL
    for (unsigned a = 0; a < kAhead; ++a) {
      if (i + a * places.step < places.end) loaded[a] = load(i + a * places.step);
    }
    MERGEWISE_UNROLL_ALL
    for (unsigned a = 0; a < kAhead; ++a) {
      if (i + a * places.step < places.end) use(i + a * places.step, loaded[a]);
    }
  }
}

template <typename F>
__global__ void for_each_kernel(std::uint64_t count, F f) {
  follow_previous_kernel();
  for (std::uint64_t i = grid_thread(); i < count; i += grid_threads()) f(i);
}

/// Does nothing unless a flag is set.
template <typename F>
__global__ void for_each_if_overflowed_kernel(OverflowFlags flags, std::uint64_t count, F f) {
  follow_previous_kernel();
  if (__any_sync(kFullWarp, flags.any(lane_of_warp(), kWarp) ? 1 : 0) == 0) return;
  for (std::uint64_t i = grid_thread(); i < count; i += grid_threads()) f(i);
}

template <typename Source, typename F>
__global__ void for_each_counted_kernel(std::uint64_t count, Source source, F f,
                                        CompressStats* stats) {
  Counts counts;
  for_each_loaded(of_grid(count), source, [&](std::uint64_t i, float x) { f(i, counts.clean(x)); });
  add_counts(counts, stats);
}

/// A block takes a chunk at a time, so that its threads know the tensor without looking for it.
template <typename Wanted, typename F>
__global__ void for_each_element_kernel(BucketView bucket, Wanted wanted, F f) {
  follow_previous_kernel();
  for (std::uint64_t c = blockIdx.x; c < bucket.chunk_count; c += gridDim.x) {
    const Chunk chunk = chunk_of(bucket, c);
    if (!wanted(chunk.tensor)) continue;
    for (std::uint32_t j = threadIdx.x; j < chunk.count; j += blockDim.x) {
      f(chunk.begin + j, chunk.tensor);
    }
  }
}

struct EveryTensor {
  __device__ bool operator()(std::uint32_t /*tensor*/) const { return true; }
};

}  // namespace mergewise::cuda
