// SPDX-License-Identifier: Apache-2.0
// Estimates DGC's threshold for each tensor from a sample, on a GPU. One kernel gathers a hundredth
// of the input, and then one block per tensor runs a radix select. No library selects in many
// ranges at once.
#pragma once

#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/cuda/elements.cuh"
#include "kernels/primitives/cuda/radix_select.cuh"
#include "kernels/primitives/sample.hpp"

#include <cstdint>

namespace mergewise::cuda {

__device__ inline Sample sample_of_tensor(const BucketView& bucket, const RngKey& key,
                                          double density, std::uint32_t tensor) {
  return sample_of(count_of(bucket, tensor), density,
                   draw_block(rng_key_of(bucket, key, tensor), 0).word[0]);
}

/// Gathers each tensor's sample at that tensor's offset in `samples`. A column of blocks works on
/// one tensor.
/// Per 100 elements, it reads two sectors of 32 bytes, and writes 4 bytes.
template <typename F>
__global__ void gather_samples_kernel(BucketView bucket, RngKey key, double density, F magnitude,
                                      float* samples) {
  follow_previous_kernel();
  for (std::uint32_t tensor = blockIdx.x; tensor < bucket.tensors; tensor += gridDim.x) {
    const Sample sample = sample_of_tensor(bucket, key, density, tensor);
    const std::uint64_t begin = begin_of(bucket, tensor);
    const std::uint64_t stride = std::uint64_t{gridDim.y} * blockDim.x;
    for_each_loaded(
        {std::uint64_t{blockIdx.y} * blockDim.x + threadIdx.x, stride, sample.count},
        [&](std::uint64_t j) { return magnitude(begin + sample.place(j)); },
        [&](std::uint64_t j, float sampled) { samples[begin + j] = sampled; });
  }
}

/// The block size must be a power of two.
/// It reads 12 bytes per 100 elements, and writes 4 per tensor.
[[maybe_unused]] __global__ static void MERGEWISE_LAUNCH_BOUNDS select_samples_kernel(
    BucketView bucket, RngKey key, double density, const float* samples, float* thresholds) {
  follow_previous_kernel();
  for (std::uint32_t tensor = blockIdx.x; tensor < bucket.tensors; tensor += gridDim.x) {
    const Sample sample = sample_of_tensor(bucket, key, density, tensor);
    const float* const own = samples + begin_of(bucket, tensor);
    const Search search =
        search_in_block(Search::start(sample.selected), [&](const DigitHistogram& histogram) {
          for_each_loaded<8>(
              {threadIdx.x, blockDim.x, sample.count}, [&](std::uint64_t j) { return own[j]; },
              [&](std::uint64_t /*place*/, float magnitude) { histogram.count(magnitude); });
        });
    if (threadIdx.x == 0) thresholds[tensor] = search.threshold();
  }
}

}  // namespace mergewise::cuda
