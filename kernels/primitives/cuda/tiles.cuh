// SPDX-License-Identifier: Apache-2.0
// Loads and stores tiles on a GPU. A tile is a run of consecutive elements that a warp holds in its
// registers. The whole tile is loaded before any of it is used, which keeps many loads in flight,
// and its tensor is looked up only once.
#pragma once

#include "bench/device/cuda/runtime.cuh"
#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/bytes.hpp"

#include <cstdint>

namespace mergewise::cuda {

MERGEWISE_HD constexpr std::uint64_t tiles_of(std::uint64_t n, std::uint64_t tile) {
  return n / tile + (n % tile != 0 ? 1 : 0);
}

/// Returns min(limit, n).
MERGEWISE_HD constexpr std::uint32_t at_most(std::uint32_t limit, std::uint64_t n) {
  return n < limit ? static_cast<std::uint32_t>(n) : limit;
}

/// Calls f(first element) for this warp's tiles of n elements, in all of its lanes.
template <std::uint32_t kTile, typename F>
__device__ void for_each_tile(std::uint64_t n, const F& f) {
  const std::uint64_t step = grid_threads() / kWarp * kTile;
  for (std::uint64_t first = grid_thread() / kWarp * kTile; first < n; first += step) f(first);
}

/// The widest access of a thread, 16 bytes.
struct alignas(16) AlignedFloat4 {
  float values[4];
};
struct alignas(16) AlignedWords4 {
  std::uint32_t values[4];
};

__device__ inline float quiet_nan() { return float_of(0x7FC00000); }

template <typename T>
__device__ bool is_aligned_for(const void* address) {
  return reinterpret_cast<std::uintptr_t>(address) % alignof(T) == 0;
}

/// The lanes are interleaved in runs of kRun elements. Returns the distance from a lane's first
/// element to its j-th.
template <unsigned kRun>
__device__ constexpr unsigned in_runs(unsigned j) {
  return j / kRun * kRun * kWarp + j % kRun;
}

/// Reads a lane's elements, of which `from` is the first. Aligned runs are read 16 bytes at a time.
template <unsigned kRun, unsigned kCount>
__device__ void read_runs(const float* from, float (&values)[kCount]) {
  if (kRun % 4 == 0 && is_aligned_for<AlignedFloat4>(from)) {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; j += 4) {
      const auto read = aligned_load<AlignedFloat4>(from + in_runs<kRun>(j));
      for (unsigned i = 0; i < 4; ++i) values[j + i] = read.values[i];
    }
  } else {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; ++j) values[j] = from[in_runs<kRun>(j)];
  }
}

template <unsigned kRun, unsigned kCount>
__device__ void write_runs(float* to, const float (&values)[kCount]) {
  if (kRun % 4 == 0 && is_aligned_for<AlignedFloat4>(to)) {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; j += 4) {
      store_four(to + in_runs<kRun>(j), values[j], values[j + 1], values[j + 2], values[j + 3]);
    }
  } else {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; ++j) to[in_runs<kRun>(j)] = values[j];
  }
}

/// Reads a lane's elements from a source with the arrays `gradient` and `state`, which may be null.
template <unsigned kRun, typename Source, unsigned kCount>
__device__ void read_source(const Source& source, std::uint64_t first, float (&x)[kCount]) {
  float gradient[kCount];
  read_runs<kRun>(source.gradient + first, gradient);
  Source here = source;
  here.gradient = gradient;
  // With a single branch, the compiler would spill the arrays to memory to compare them with null.
  if (source.state != nullptr) {
    float state[kCount];
    read_runs<kRun>(source.state + first, state);
    here.state = state;
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; ++j) x[j] = here(j);
  } else {
    here.state = nullptr;
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; ++j) x[j] = here(j);
  }
}

/// A power of two has an exact reciprocal, which gives the same bits for a tenth of the work.
template <unsigned kCount>
__device__ void divide(float (&values)[kCount], float divisor) {
  if ((bits_of(divisor) & 0x007FFFFFU) == 0) {
    const float reciprocal = 1 / divisor;
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; ++j) values[j] *= reciprocal;
  } else {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; ++j) values[j] /= divisor;
  }
}

/// A tensor and its range of elements in the bucket.
struct TensorRange {
  std::uint32_t tensor;
  std::uint64_t begin;
  std::uint64_t end;
};

/// Finds the tensor of an element. All lanes must call this with the same element. Each lane probes
/// one tensor per step, so 1024 tensors take two dependent loads.
__device__ inline TensorRange tensor_at(const BucketView& bucket, std::uint64_t element) {
  if (bucket.piece != 0) {
    const auto tensor = static_cast<std::uint32_t>(element / bucket.piece);
    const std::uint64_t begin = tensor * bucket.piece;
    return {tensor, begin, begin + count_of(bucket, tensor)};
  }
  TensorRange place{0, 0, bucket.elements};
  for (std::uint32_t left = bucket.tensors; left > 1;) {
    const std::uint32_t step = (left - 1) / kWarp + 1;
    const std::uint32_t probed = lane_of_warp() * step;
    const std::uint64_t begin = probed < left ? bucket.begins[place.tensor + probed] : place.end;
    const int last = __popc(__ballot_sync(kFullWarp, begin <= element ? 1 : 0)) - 1;
    const std::uint64_t next = __shfl_down_sync(kFullWarp, begin, 1);
    place.begin = __shfl_sync(kFullWarp, begin, last);
    place.end = __shfl_sync(kFullWarp, lane_of_warp() + 1 < kWarp ? next : place.end, last);
    const std::uint32_t skipped = static_cast<std::uint32_t>(last) * step;
    place.tensor += skipped;
    left = at_most(step, left - skipped);
  }
  return place;
}

/// Finds the tensor of an element by scanning forward from `tensor`.
__device__ inline std::uint32_t tensor_from(const BucketView& bucket, std::uint32_t tensor,
                                            std::uint64_t element) {
  while (element >= begin_of(bucket, tensor) + count_of(bucket, tensor)) ++tensor;
  return tensor;
}

}  // namespace mergewise::cuda
