// SPDX-License-Identifier: Apache-2.0
// Chooses the sample from which the GPU's top-k of a large bucket estimates a lower bound of the
// k-th largest magnitude. The sample is dealt into groups, so that many blocks can load it. Each
// group's estimate is one of its largest magnitudes, and the bound is one of the lower estimates.
#pragma once

#include "kernels/primitives/host_device.hpp"

#include <cmath>
#include <cstdint>

namespace mergewise::cuda {

constexpr std::uint32_t kSampleGroups = 32;
constexpr std::uint32_t kSamplesOfGroup = 256;
constexpr std::uint32_t kBoundSamples = kSampleGroups * kSamplesOfGroup;
/// The bound is the estimate of this rank, counted from the largest.
constexpr std::uint32_t kRankOfBound = 24;
/// If an estimate is too high at most this often, the bound is too high in one call of 10^8.
constexpr double kHighEstimates = 0.26;

/// Returns the index of sample j, which belongs to group j % kSampleGroups. It lies at a scattered
/// position in the j-th slice of n >= kBoundSamples elements, and so follows no period of the
/// input.
MERGEWISE_HD inline std::uint64_t sampled_place(std::uint64_t n, std::uint32_t j) {
  const std::uint64_t begin = j * n / kBoundSamples;
  const std::uint64_t size = (j + 1) * n / kBoundSamples - begin;
  std::uint32_t hash = (j + 1) * 0x9E3779B9U;
  hash = (hash ^ hash >> 16) * 0x85EBCA6BU;
  hash = (hash ^ hash >> 13) * 0xC2B2AE35U;
  return begin + (size * hash >> 32);
}

/// Returns the rank of a group's estimate, counted from its largest sample. It is above
/// kSamplesOfGroup if the density is so high that only 0 is a safe estimate.
inline std::uint32_t rank_of_estimate(std::uint64_t n, std::uint64_t k) {
  if (k >= n) return kSamplesOfGroup + 1;
  // The number of a group's samples that are among the k largest has a binomial distribution.
  const double density = static_cast<double>(k) / static_cast<double>(n);
  double exactly = std::pow(1 - density, kSamplesOfGroup);
  double at_least = 1;
  std::uint32_t rank = 0;
  for (; rank <= kSamplesOfGroup && at_least > kHighEstimates; ++rank) {
    at_least -= exactly;
    exactly *= (kSamplesOfGroup - rank) * density / ((rank + 1) * (1 - density));
  }
  return rank;
}

}  // namespace mergewise::cuda
