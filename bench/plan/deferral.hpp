// SPDX-License-Identifier: Apache-2.0
// Predicts plans with a fixed order bucket by bucket, and finds fast ones for `priority`.
//
// A bucket that is ready later is needed earlier, so the last bucket is the most urgent. For those
// that are sent before it, only the ready time matters, and ready order is best. For those that are
// sent after it, only the forward pass matters, and forward order is best. The best of all orders
// is therefore found by deciding for each bucket whether to defer it behind the last one.
#pragma once

#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise::detail {

struct DeferrableBucket {
  std::size_t end = 0;    ///< the number of tensors up to its end
  bool deferred = false;  ///< It has no effect on the last bucket.
};

/// The buckets of a plan, in ready order.
using Deferral = std::vector<DeferrableBucket>;

[[nodiscard]] MergePlan plan_of(std::string strategy, const Deferral& buckets);

/// Owns a performance model of uncompressed gradients.
class DeferralModel {
 public:
  explicit DeferralModel(TimeModel model);

  /// Returns predict_iteration() of plan_of(buckets), up to rounding. Its time is linear in the
  /// number of buckets, and not in that of the tensors.
  [[nodiscard]] Nanoseconds iteration(const Deferral& buckets) const;

  /// Returns a fast plan whose buckets end at some of these increasing tensor counts, the last of
  /// which covers all tensors. It is the fastest for up to 8 counts. The time is quadratic in their
  /// number.
  [[nodiscard]] Deferral search(const std::vector<std::size_t>& ends) const;

 private:
  TimeModel model_;
  std::vector<Nanoseconds> tails_;
};

}  // namespace mergewise::detail
