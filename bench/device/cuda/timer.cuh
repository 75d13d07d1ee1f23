// SPDX-License-Identifier: Apache-2.0
// Reads and waits for the global timer that all SMs of a GPU share.
#pragma once

#include "bench/device/cuda/runtime.cuh"

#include <cstdint>

namespace mergewise {

/// Returns nanoseconds since an arbitrary origin. The timer advances in steps of up to about 1 us.
__device__ __forceinline__ std::uint64_t global_timer() {
#if defined(__CUDACC__)
  std::uint64_t time = 0;
  asm volatile("mov.u64 %0, %%globaltimer;" : "=l"(time));
  return time;
#else
  return simt::global_timer();
#endif
}

/// Blocks the calling thread until the timer reaches `deadline`. It sleeps, so that other warps get
/// the SM's issue slots.
__device__ __forceinline__ void wait_until(std::uint64_t deadline) {
  constexpr unsigned kNap = 200;  // ns; a nap may last twice as long
  while (global_timer() < deadline) __nanosleep(kNap);
}

}  // namespace mergewise
