// SPDX-License-Identifier: Apache-2.0
// DeepSpeed's buckets: close a bucket before a tensor that would exceed a number of elements.
#pragma once

#include "bench/strategies/size_rule.hpp"

#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kDeepspeedSize = "reduce_bucket_size";

/// How complete options of `deepspeed` fill the buckets of this model.
[[nodiscard]] SizeRule deepspeed_rule(const TimeModel& model, const Options& complete);

/// ZeRO stages 1 and 2, as in DeepSpeed's stage_1_and_2.py. Option: reduce_bucket_size (elements).
/// O(L).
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
