// SPDX-License-Identifier: Apache-2.0
// Megatron-LM's buckets: close a bucket once it has reached a number of elements.
#pragma once

#include "bench/strategies/size_rule.hpp"

#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kMegatronSize = "bucket_size";
inline constexpr const char* kDistributedOptimizer = "distributed_optimizer";
inline constexpr const char* kPadForBandwidth = "pad_for_high_bandwidth";

/// How complete options of `megatron` fill the buckets of this model.
[[nodiscard]] SizeRule megatron_rule(const TimeModel& model, const Options& complete);

/// Megatron Core's param_and_grad_buffer.py. It fills buckets in reverse order of registration, for
/// which the strategy takes the ready order. Options: bucket_size (elements),
/// distributed_optimizer, pad_for_high_bandwidth. O(L).
class Megatron final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "megatron"; }
  [[nodiscard]] std::string do_summary() const override {
    return "Megatron-LM: close a bucket once it has 40 million elements, or a million for each "
           "rank";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] bool do_sends_halves(const Options& given) const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
