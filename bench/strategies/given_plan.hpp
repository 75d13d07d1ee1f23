// SPDX-License-Identifier: Apache-2.0
// A grouping that the user has made, in the place of a rule.
#pragma once

#include "bench/strategies/strategy.hpp"

namespace mergewise {

inline constexpr const char* kGivenPlan = "plan";

/// Options: `groups`, the tensors covered at the end of each group ("3 7 10"), and `file`, which
/// only tells several apart. It has no defaults to plan with, so strategy_ids() leaves it out.
class GivenPlan final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return kGivenPlan; }
  [[nodiscard]] std::string do_summary() const override { return "the groups of a file"; }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
