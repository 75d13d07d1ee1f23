// SPDX-License-Identifier: Apache-2.0
// Defines the candidate buckets of the strategy `optimal`, and computes their costs. Costs come in
// rows of all buckets that start at one boundary, which is much faster than one bucket at a time.
#pragma once

#include "bench/plan/time_model.hpp"

#include <cstddef>
#include <vector>

namespace mergewise::detail {

/// Returns the boundaries that an optimal plan may need: 0, and the position after each nonempty
/// tensor. Empty tensors cost nothing, so they are best sent with the next nonempty tensor.
/// Trailing ones can form a last bucket of their own.
[[nodiscard]] std::vector<std::size_t> useful_boundaries(const TimeModel& model);

/// The indices [first, end) of the boundaries at which buckets from one start may end.
struct EndRange {
  std::size_t first = 0;
  std::size_t end = 0;
  [[nodiscard]] std::size_t size() const { return end - first; }
  /// Extends the range to include boundary i.
  void include(std::size_t i) {
    first = first == end || i < first ? i : first;
    end = i >= end ? i + 1 : end;
  }
};

/// The buckets that a search considers.
struct Candidates {
  std::vector<std::size_t>
      boundaries;  ///< A subset of useful_boundaries() that includes the first and the last.
  std::vector<EndRange> end_range;  ///< One range for each boundary but the last.
  [[nodiscard]] std::size_t bucket_count() const;
};

/// Returns every bucket between two of these boundaries.
[[nodiscard]] Candidates all_buckets(std::vector<std::size_t> boundaries);

struct BucketCost {
  Nanoseconds before;     ///< Packing and compression.
  Nanoseconds transfer;   ///< The collective.
  Nanoseconds after;      ///< Decompression, unpacking and the update.
  Nanoseconds delay = 0;  ///< What compute loses if all of the collective overlaps with it.
};

/// A view of the costs of the buckets that start at one boundary. to(i) is the bucket that ends at
/// boundary i.
class CostRow {
 public:
  CostRow(const CostsByEnd& costs, std::size_t first)
      : before_(costs.before_send.data()),
        transfer_(costs.transfer.data()),
        after_(costs.after_send.data()),
        first_(first),
        delay_(costs.delay.data()) {}
  [[nodiscard]] BucketCost to(std::size_t i) const {
    return {before_[i - first_], transfer_[i - first_], after_[i - first_], delay_[i - first_]};
  }

 private:
  const Nanoseconds* before_;
  const Nanoseconds* transfer_;
  const Nanoseconds* after_;
  std::size_t first_;
  const Nanoseconds* delay_;
};

/// Computes the costs of the candidate buckets, one row at a time. The boundaries are numbered from
/// 0 to count().
class BucketCosts {
 public:
  BucketCosts(const TimeModel& model, Candidates candidates);

  [[nodiscard]] std::size_t count() const { return boundaries().size() - 1; }
  [[nodiscard]] const Candidates& candidates() const { return candidates_; }
  [[nodiscard]] const std::vector<std::size_t>& boundaries() const {
    return candidates_.boundaries;
  }
  [[nodiscard]] EndRange end_range(std::size_t j) const { return candidates_.end_range[j]; }
  /// Drops the buckets from boundary j that end outside the new range, which must lie within the
  /// old one.
  void narrow(std::size_t j, EndRange end_range) { candidates_.end_range[j] = end_range; }
  /// Returns the ready time of the last tensor before boundary i >= 1.
  [[nodiscard]] Nanoseconds ready(std::size_t i) const { return ready_[i]; }
  /// Returns the end of the backward work, including that of trailing empty tensors.
  [[nodiscard]] Nanoseconds ready_last() const { return model_.ready(model_.tensor_count() - 1); }
  /// Returns the cost of the bucket from boundary j to boundary i.
  [[nodiscard]] BucketCost bucket(std::size_t j, std::size_t i) const;
  /// Returns the costs of the buckets from boundary j to end_range(j). The view is valid until the
  /// next call.
  [[nodiscard]] CostRow row(std::size_t j);

 private:
  const TimeModel& model_;
  Candidates candidates_;
  std::vector<Nanoseconds> ready_;
  CostsByEnd row_;
};

}  // namespace mergewise::detail
