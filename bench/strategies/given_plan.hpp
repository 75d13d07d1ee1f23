// SPDX-License-Identifier: Apache-2.0
// The strategy `plan` returns bucket boundaries that the user supplied, instead of computing them.
#pragma once

#include "bench/strategies/strategy.hpp"

namespace mergewise {

inline constexpr const char* kGivenPlan = "plan";

/// The option `groups` has the number of tensors covered at the end of each bucket, as in "3 7 10".
/// If a semicolon and an order follow, as in "3 7 10; 1 2 0", plan_in_order() makes the plan.
/// The option `file` only distinguishes several such plans. This strategy cannot plan with
/// defaults, so strategy_ids() omits it.
class GivenPlan final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return kGivenPlan; }
  [[nodiscard]] std::string do_summary() const override { return "the buckets of a plan file"; }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
