// SPDX-License-Identifier: Apache-2.0
// Implements the search of `priority` and `deferred_gather`, which choose the bucket boundaries and
// the deferred buckets together.
#pragma once

#include "bench/plan/deferral.hpp"
#include "bench/strategies/strategy.hpp"

#include <string>

namespace mergewise::detail {

/// Returns a plan that is at most 1 % slower than the fastest one found, and loses little if the
/// costs are wrong. Returns the plan of `robust` if deferring does not gain 1 % over it. The model
/// must suit DeferralModel. `decisions` may be null.
[[nodiscard]] MergePlan plan_with_deferral(std::string strategy, const TimeModel& model,
                                           Deferred kind, Decisions* decisions);

}  // namespace mergewise::detail
