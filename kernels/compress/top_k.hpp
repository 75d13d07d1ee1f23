// SPDX-License-Identifier: Apache-2.0
// Implements top-k, which sends the k elements of largest magnitude in the bucket. Ties go to the
// lower index. See Aji, Heafield: Sparse Communication for Distributed Gradient Descent, EMNLP
// 2017.
#pragma once

#include "bench/core/dtype.hpp"
#include "kernels/compress/sparse.hpp"
#include "kernels/primitives/finite.hpp"

#include <optional>

namespace mergewise {

/// A message has k entries with ascending indices. If fewer than k elements are not NaN, the last
/// entries have kNoIndex. Infinities are selected first, and NaN never is. Neither stays in the
/// residual.
struct TopK {
  static std::optional<DType> summed_as() { return std::nullopt; }
  static std::uint64_t bytes(const BucketView& bucket, const CompressSettings& settings) {
    return (index_bytes(bucket.elements) + sizeof(float)) * settings.selected;
  }
  static std::uint64_t scratch_bytes(const BucketView&, const CompressSettings&) { return 0; }

  template <typename On>
  static void compress(const On& on, const CompressArguments& arguments) {
    const CompressArguments a = arguments;
    const std::uint64_t n = a.bucket.elements;
    const std::uint64_t k = a.settings.selected;
    const SparseEntries sent = entries_at(a.message, n, k);
    if (a.state == nullptr) {
      on.top_k(a.gradient, n, k, sent, a.stats, nullptr);
      return;
    }
    on.top_k_with_residual(a.gradient, a.state, n, k, sent, a.stats);
  }

  template <typename On>
  static void decompress(const On& on, const DecompressArguments& arguments) {
    mean_of_ascending_entries(on, arguments);
  }
};

}  // namespace mergewise
