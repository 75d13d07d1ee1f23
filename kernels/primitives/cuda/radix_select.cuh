// SPDX-License-Identifier: Apache-2.0
// Finds the k-th largest magnitude on a GPU by radix select. The bit patterns of magnitudes sort
// like their values, so each histogram narrows the range of patterns that holds it, by 11 bits.
// NaN is never counted.
#pragma once

#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/cuda/scan.cuh"
#include "kernels/primitives/cuda/tiles.cuh"

#include <cstdint>

namespace mergewise::cuda {

constexpr unsigned kDigitBits = 11;
constexpr std::uint32_t kDigitBins = 1U << kDigitBits;
constexpr std::uint32_t kFirstNan = 0x7F800001;

__device__ inline std::uint32_t magnitude_bits(float x) { return bits_of(x) & 0x7FFFFFFFU; }

/// The 2^bits bit patterns from `low` on, without those of NaN.
struct Magnitudes {
  std::uint32_t low;
  std::uint32_t bits;

  __device__ std::uint32_t size() const { return at_most(kFirstNan - low, 1U << bits); }
  /// It is size() or more for a magnitude outside the range.
  __device__ std::uint32_t offset_of(float x) const { return magnitude_bits(x) - low; }
  __device__ bool has(float x) const { return offset_of(x) < size(); }
  __device__ bool is_below(float x) const {
    return magnitude_bits(x) >= low + size() && magnitude_bits(x) < kFirstNan;
  }
  /// A histogram of the range has this many bins, each of 2^bin_bits() patterns.
  __device__ std::uint32_t bins() const { return 1U << (bits - bin_bits()); }
  __device__ std::uint32_t bin_bits() const { return bits > kDigitBits ? bits - kDigitBits : 0; }
};

/// The state of a radix select.
struct Search {
  Magnitudes range;        ///< holds the k-th largest magnitude
  std::uint64_t inside;    ///< at least the number of elements in the range
  std::uint64_t wanted;    ///< the rank among those; k at first
  std::uint64_t selected;  ///< min(k, elements that are not NaN), after the first histogram

  __device__ static Search start(std::uint64_t k) { return {{0, 31}, ~std::uint64_t{0}, k, k}; }
  __device__ bool is_finished() const { return range.bits == 0; }
  /// Where nothing is selected it is a NaN, which nothing reaches.
  __device__ float threshold() const { return float_of(range.low); }
};

/// The bins of a block's one histogram, in shared memory.
__device__ inline unsigned* block_bins() {
  __shared__ unsigned counts[kDigitBins];
  return counts;
}

/// Returns how many bins find_bin() looks at. The block size is a power of two from 32 to 1024.
__device__ inline std::uint32_t searched_bins(const Magnitudes& range) {
  return range.bins() > blockDim.x ? range.bins() : blockDim.x;
}

/// A block's histogram of a range. All threads of the block must construct it.
class DigitHistogram {
 public:
  __device__ explicit DigitHistogram(const Magnitudes& range) : range_(range) {
    for (std::uint32_t b = threadIdx.x; b < searched_bins(range); b += blockDim.x) {
      block_bins()[b] = 0;
    }
    __syncthreads();
  }

  __device__ void count(float x) const {
    if (range_.has(x)) atomicAdd(&block_bins()[range_.offset_of(x) >> range_.bin_bits()], 1U);
  }

  /// Waits for all threads' counts.
  __device__ const unsigned* finished() const {
    __syncthreads();
    return block_bins();
  }

 private:
  Magnitudes range_;
};

/// Advances the search to one of the histogram's bins, whose magnitudes are range_of(bin). All
/// threads of the block must call this, and all get the result.
template <typename Count, typename RangeOf>
__device__ Search narrowed(const Search& search, const Count* histogram, std::uint32_t bins,
                           const RangeOf& range_of) {
  __shared__ Found shared;
  const std::uint64_t all =
      find_bin(histogram, bins, search.wanted, [&](const Found& found) { shared = found; });
  const std::uint64_t missing = search.wanted > all ? search.wanted - all : 0;
  __syncthreads();
  if (search.wanted == missing) return {{kFirstNan, 0}, 0, 0, 0};
  const Found found = shared;
  return {range_of(found.bin), found.count, found.wanted, search.selected - missing};
}

/// Does the same for a histogram with the bins of a DigitHistogram.
template <typename Count>
__device__ Search narrowed(const Search& search, const Count* histogram) {
  const Magnitudes range = search.range;
  return narrowed(search, histogram, searched_bins(range), [&](std::uint32_t bin) {
    return Magnitudes{range.low + (bin << range.bin_bits()), range.bin_bits()};
  });
}

/// Finishes a search in one block, over fewer than 2^32 values. For each digit, every thread counts
/// its own values in count_into(histogram).
template <typename F>
__device__ Search search_in_block(Search search, const F& count_into) {
  MERGEWISE_NO_UNROLL
  while (!search.is_finished()) {
    const DigitHistogram histogram(search.range);
    count_into(histogram);
    search = narrowed(search, histogram.finished());
  }
  return search;
}

}  // namespace mergewise::cuda
