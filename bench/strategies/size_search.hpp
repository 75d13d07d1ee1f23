// SPDX-License-Identifier: Apache-2.0
// Searches for the size limit with which a rule's buckets are predicted to be fastest. The strategy
// `tuned`, the options that take that word, and `mergewise plan --export` all use it.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

namespace mergewise {

/// An option with this value lets the performance model choose its number.
inline constexpr const char* kTuned = "tuned";

/// The plan of a rule for one size. Sizes are in the rule's own unit.
struct SizedPlan {
  MergePlan plan;
  /// The smallest larger size that gives other buckets. There is none for a single bucket.
  std::optional<std::int64_t> next_size;
};
using SizedPlanner = std::function<SizedPlan(std::int64_t size)>;

/// All sizes from `size` to below `next_size` give this predicted time. It has a margin for each
/// collective that is issued together with a forward layer, if collectives queue behind layers.
struct SizeRange {
  std::int64_t size = 0;
  std::optional<std::int64_t> next_size;
  Nanoseconds iteration_ns = 0;
};

/// Predicts each size from `first` on that gives other buckets, and is at least `step` times the
/// one before. Returns the `count` fastest, best first. Ties go to the larger size, which makes
/// fewer buckets.
[[nodiscard]] std::vector<SizeRange> fastest_sizes(const TimeModel& model,
                                                   const SizedPlanner& planner, std::int64_t first,
                                                   double step, std::size_t count);

/// A rule that has its size among its options, which include their defaults. It may be given null
/// for the decisions.
using SizedRule = SizedPlan (*)(const TimeModel&, const Options&, Decisions*);

/// Returns a positive value of the option `name` that gives the fastest buckets, and has as many
/// trailing zeros as these allow. With more than 2000 tensors, it tries sizes that are 1 % apart.
/// A larger size wins if its step is longer by at most the fraction `tie`.
[[nodiscard]] std::int64_t best_round_size(const TimeModel& model, Options complete,
                                           const char* name, SizedRule rule, double tie = 0);

/// Returns the rule's plan. If the option `name` is kTuned, the plan has best_round_size(), and
/// records it.
[[nodiscard]] MergePlan plan_with_size(const TimeModel& model, Options complete, const char* name,
                                       SizedRule rule, Decisions* decisions, double tie = 0);

}  // namespace mergewise
