// SPDX-License-Identifier: Apache-2.0
// The sample from which top_k_spans.cuh takes a lower bound of the k-th largest magnitude.
#pragma once

#include "kernels/primitives/host_device.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>

namespace mergewise::cuda {

constexpr std::uint32_t kMostSamples = 4096;

/// Of n elements: a power of two, about one element in 128.
inline std::uint32_t samples_of(std::uint64_t n) {
  return std::bit_ceil(
      static_cast<std::uint32_t>(std::clamp<std::uint64_t>(n / 128, 1024, kMostSamples)));
}

/// Sample j of `count`: somewhere in the j-th part, so that no period of the input is followed.
MERGEWISE_HD inline std::uint64_t sampled_place(std::uint64_t n, std::uint32_t count,
                                                std::uint32_t j) {
  const std::uint64_t part = n / count;
  return j * part + (part * (j * 0x9E3779B9U >> 16) >> 16);
}

/// Which of the samples, from the largest on, is the bound: four standard deviations beyond the
/// one that is expected at the k-th largest. Less than one call in 10,000 has too few candidates.
inline std::uint64_t rank_of_bound(std::uint64_t n, std::uint64_t k, std::uint32_t samples) {
  const double expected = samples * (static_cast<double>(k) / static_cast<double>(n));
  return static_cast<std::uint64_t>(expected + 4 * std::sqrt(expected)) + 5;
}

}  // namespace mergewise::cuda
