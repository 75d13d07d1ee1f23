// SPDX-License-Identifier: Apache-2.0
// Selects exactly the k elements of largest magnitude on the CPU.
#pragma once

#include "kernels/primitives/host/thread_pool.hpp"

#include <cstdint>
#include <span>
#include <vector>

namespace mergewise {

struct TopKCounts {
  std::int64_t selected = 0;  ///< min(k, elements that are not NaN)
  std::int64_t nans = 0;      ///< in the whole input
};

/// Returns whether an int32 can index n elements, which holds up to 2^31 - 1.
[[nodiscard]] constexpr bool fits_int32_index(std::int64_t n) { return n <= 0x7fffffff; }

/// The range of the input that one thread reads. The sizes of the ranges differ by at most one.
struct Slice {
  std::int64_t begin = 0;
  std::int64_t count = 0;
};
[[nodiscard]] Slice slice_of(std::int64_t n, int parts, int part);

/// Returns the indices that top_k() samples to estimate a bound, or none if it takes no sample.
/// Tests use them to mislead the estimate.
[[nodiscard]] std::vector<std::int64_t> top_k_sample(std::int64_t n, std::int64_t k);

/// The scratch memory of top_k(), for the Index std::int32_t or std::int64_t. It grows on demand,
/// and calls that fit allocate nothing. Only one call may use it at a time.
template <typename Index>
class TopKScratch {
 public:
  /// Grows to what top_k() needs for n elements, of which it selects k, in `parts` threads.
  void reserve(std::int64_t n, std::int64_t k, int parts);

  /// Returns the size that reserve() allocates. Each thread has histograms of 512 KiB (32 KiB up to
  /// 2^18 elements). If k <= n/8, it also has at most 2k + max(2^14, n/1024) candidates of 4 +
  /// sizeof(Index) bytes. The threads share a sample of at most 128 KiB.
  [[nodiscard]] static std::int64_t bytes(std::int64_t n, std::int64_t k, int parts);

 private:
  template <typename>
  friend class TopKSelection;

  struct Part {
    const float* values;
    const Index* indices;  // null: first, first + 1, ...
    std::int64_t first;
    std::int64_t count;
    std::int64_t above;  // elements above the threshold, as far as it is known
    std::int64_t ties;   // elements equal to it, as far as it is known
    std::int64_t begin;  // of its share of the output
    std::int64_t nans;
    bool complete;
  };

  std::vector<Part> parts_;
  std::vector<std::int32_t> sample_;
  std::vector<std::int64_t> bins_;        // for each part
  std::vector<float> candidate_values_;   // for each part
  std::vector<Index> candidate_indices_;  // for each part
};

/// Selects the min(k, n) elements of `values` with the largest magnitudes. Ties go to the lower
/// index. Infinities come first, and NaN is counted but never selected. The indices, in ascending
/// order, and the values go to the start of `indices` and `selected`. Both must have room for
/// min(k, n) elements and overlap nothing.
///
/// The result does not depend on the instruction set or the thread pool. Throws InputError for a
/// negative k, too small an output, or an Index that cannot hold n.
///
/// A sample gives a lower bound of the threshold, and one pass collects the candidates that reach
/// it. A radix select among them, with two or three histograms, finds the threshold. If that fails,
/// the radix select runs on the input itself. The input is therefore usually read once. It is read
/// 3 times if k > n/8, and 4 times if
/// the bound proves wrong. Inputs of up to 2^18 elements, which stay in a cache, take one more
/// pass. Those of up to 2^14 always take 4.
template <typename Index>
TopKCounts top_k(std::span<const float> values, std::int64_t k, std::span<Index> indices,
                 std::span<float> selected, TopKScratch<Index>& scratch, HostRun how = {});

/// Adds as many `addends`, which overlap nothing, to `sums`, and then selects from them as top_k()
/// does. Adding is a part of the first pass.
template <typename Index>
TopKCounts top_k_of_sums(std::span<float> sums, const float* addends, std::int64_t k,
                         std::span<Index> indices, std::span<float> selected,
                         TopKScratch<Index>& scratch, HostRun how = {});

}  // namespace mergewise
