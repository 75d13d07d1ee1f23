// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/launch.cuh"
#include "bench/device/cuda/timer.cuh"
#include "bench/device/cuda/timer_kernels.hpp"

namespace mergewise {
namespace {

__global__ void stamp_kernel(std::uint64_t* stamp) { *stamp = global_timer(); }

__global__ void hold_kernel(const std::uint64_t* stamp, std::uint64_t delay) {
  wait_until(*stamp + delay);
}

}  // namespace

int oldest_capability() {
#ifdef __CUDA_ARCH_LIST__
  return std::min({__CUDA_ARCH_LIST__}) / 10;
#else
  return 70;  // as in the portable wheel
#endif
}

void enqueue_stamp(std::uint64_t* stamp, cudaStream_t stream) {
  launch(Kernel{"stamp", &stamp_kernel}, {1, 1}, stream, stamp);
}

void enqueue_hold(const std::uint64_t* stamp, std::uint64_t delay, cudaStream_t stream,
                  int blocks) {
  launch(Kernel{"hold", &hold_kernel}, {static_cast<unsigned>(blocks), 1}, stream, stamp, delay);
}

}  // namespace mergewise
