// SPDX-License-Identifier: Apache-2.0
// Predicts plans that defer some of their communication into the next forward pass, bucket by
// bucket, and finds fast ones for `priority` and `deferred_gather`.
//
// A bucket that is ready later is needed earlier, so the last bucket is the most urgent. For those
// that are sent before it, only the ready time matters, and ready order is best. For those that are
// sent after it, only the forward pass matters, and forward order is best. The best of all orders
// is therefore found by deciding for each bucket whether to defer it behind the last one.
// Deferring only a bucket's all-gather is the same decision, with other times.
#pragma once

#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise {

/// The strategy whose plans `mergewise.defer_updates` runs under DDP.
inline constexpr const char* kDeferredGatherStrategy = "deferred_gather";

}  // namespace mergewise

namespace mergewise::detail {

/// What a deferred bucket sends after the last one.
enum class Deferred {
  kAllReduce,  ///< or its compressed message, as in plan_in_order()
  kAllGather   ///< as in plan_with_deferred_gathers()
};

struct DeferrableBucket {
  std::size_t end = 0;    ///< the number of tensors up to its end
  bool deferred = false;  ///< Deferring the all-reduce of the last bucket has no effect.
};

/// The buckets of a plan, in ready order.
using Deferral = std::vector<DeferrableBucket>;

/// With Deferred::kAllReduce, `whole` is the collective of every bucket.
[[nodiscard]] MergePlan plan_of(std::string strategy, const Deferral& buckets,
                                Deferred kind = Deferred::kAllReduce,
                                Collective whole = Collective::kAllReduce);

/// Owns a performance model. Its gradients must be uncompressed with kAllGather.
class DeferralModel {
 public:
  /// With kAllGather, the model must have its ranks and the costs of both halves. `factor` and
  /// `bucket_ns` are as in TimeModel::with_scaled_costs(), and apply to every collective.
  explicit DeferralModel(const TimeModel& model, Deferred kind = Deferred::kAllReduce,
                         double factor = 1, Nanoseconds bucket_ns = 0);

  /// Returns predict_iteration() of plan_of(buckets), up to rounding and with queueing in every
  /// collective. Its time is linear in the number of buckets, and not in that of the tensors.
  [[nodiscard]] Nanoseconds iteration(const Deferral& buckets) const;

  /// Returns a fast plan whose buckets end at some of these increasing tensor counts, the last of
  /// which covers all tensors. It is the fastest for up to 8 counts. The time is quadratic in their
  /// number.
  [[nodiscard]] Deferral search(const std::vector<std::size_t>& ends) const;

 private:
  struct BucketDemand;
  struct LinkUse;
  struct PartialPlan;

  [[nodiscard]] BucketDemand demand_of(std::size_t begin, std::size_t end, bool deferred) const;
  [[nodiscard]] Nanoseconds scaled_time(Collective collective, Bytes bytes) const;
  [[nodiscard]] static PartialPlan shortest(const std::vector<PartialPlan>& plans);
  [[nodiscard]] static std::vector<PartialPlan> thinned(const std::vector<PartialPlan>& plans,
                                                        std::size_t bins);

  TimeModel model_;
  Deferred kind_;
  double factor_;
  Nanoseconds bucket_ns_;
  std::vector<Nanoseconds> tails_;
};

}  // namespace mergewise::detail
