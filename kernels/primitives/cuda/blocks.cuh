// SPDX-License-Identifier: Apache-2.0
// Implements for_each_block() on a GPU. One thread block takes one block of elements through all
// rounds.
#pragma once

#include "bench/device/cuda/runtime.cuh"
#include "kernels/primitives/block_share.hpp"

#include <cstdint>

namespace mergewise::cuda {

template <typename F>
__global__ void for_each_block_kernel(std::uint64_t n, std::uint64_t full, std::uint32_t rounds,
                                      F f) {
  const BlockShare share{blockIdx.x, block_size(n, full, blockIdx.x), threadIdx.x, blockDim.x};
  for (std::uint32_t round = 0; round < rounds; ++round) {
    f(share, round);
    __syncthreads();
  }
}

}  // namespace mergewise::cuda
