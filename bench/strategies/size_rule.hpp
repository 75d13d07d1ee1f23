// SPDX-License-Identifier: Apache-2.0
// Implements what the strategies of several frameworks share: buckets are filled in ready order up
// to a size limit, the cap.
#pragma once

#include "bench/strategies/size_search.hpp"

#include <cstddef>
#include <limits>
#include <string>
#include <vector>

namespace mergewise {

/// Specifies when a bucket is closed.
enum class Closing {
  kSoft,  ///< once the bucket has reached the cap
  kHard   ///< before a tensor that would exceed the cap, so that a larger tensor goes alone
};

/// A rule for filling buckets. Sizes are in uncompressed bytes.
struct SizeRule {
  Closing closing = Closing::kHard;
  Bytes cap = 0;
  std::string cap_name;  ///< The cap's name in explanations.
  Bytes alignment = 1;   ///< each tensor starts at a multiple of this in its bucket
  std::size_t max_tensors = std::numeric_limits<std::size_t>::max();
};

struct FilledBuckets {
  std::vector<std::size_t> ends;
  std::vector<Bytes> sizes;  ///< Bucket sizes, including the alignment gaps between tensors.
  /// The smallest larger cap that gives different buckets, or the maximum of Bytes if there is
  /// none.
  Bytes next_cap = std::numeric_limits<Bytes>::max();

  /// Returns `next_cap` in whole units of this many bytes, or nothing if there is none.
  [[nodiscard]] std::optional<std::int64_t> next_size(Bytes unit) const {
    if (next_cap == std::numeric_limits<Bytes>::max()) return std::nullopt;
    return (next_cap + unit - 1) / unit;
  }
};

/// Fills the buckets in linear time. It appends one decision per boundary to `decisions` unless
/// that is null.
[[nodiscard]] FilledBuckets fill_buckets(const TimeModel& model, const SizeRule& rule,
                                         Decisions* decisions);

[[nodiscard]] inline Bytes padded_to(Bytes bytes, Bytes multiple) {
  return (bytes + multiple - 1) / multiple * multiple;
}

/// The maximum of an option that counts elements. It keeps the size in bytes from overflowing.
inline constexpr double kMaxBucketElements = 1e18;

/// Builds a plan that reduce-scatters the buckets in ready order, and then all-gathers them in
/// forward order. Each all-gather is issued when the previous bucket's forward work begins.
/// `padding` has the extra bytes of each bucket.
[[nodiscard]] MergePlan reduce_scatter_all_gather_plan(std::string strategy,
                                                       const std::vector<std::size_t>& ends,
                                                       const std::vector<Bytes>& padding);

}  // namespace mergewise
