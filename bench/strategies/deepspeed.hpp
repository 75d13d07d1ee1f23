// SPDX-License-Identifier: Apache-2.0
// The strategy `deepspeed` reproduces DeepSpeed's buckets. It closes a bucket before a tensor that
// would take it beyond a number of elements.
#pragma once

#include "bench/strategies/size_rule.hpp"

#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kDeepspeedSize = "reduce_bucket_size";

/// Returns the size rule for this model. `complete` is the options of `deepspeed` with their
/// defaults.
[[nodiscard]] SizeRule deepspeed_rule(const TimeModel& model, const Options& complete);

/// Returns the plan for such options. `decisions` may be null.
[[nodiscard]] SizedPlan deepspeed_plan(const TimeModel& model, const Options& complete,
                                       Decisions* decisions);

/// Follows ZeRO stages 1 and 2 in DeepSpeed's stage_1_and_2.py. The option `reduce_bucket_size`
/// counts elements. Planning takes linear time.
class Deepspeed final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "deepspeed"; }
  [[nodiscard]] std::string do_summary() const override {
    return "DeepSpeed: close a bucket before it would exceed 500 million elements";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
