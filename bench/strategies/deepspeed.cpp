// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/deepspeed.hpp"

namespace mergewise {

SizeRule deepspeed_rule(const TimeModel& model, const Options& complete) {
  return {.closing = Closing::kHard,
          .cap = complete.integer(kDeepspeedSize) * model.wire().element_bytes(),
          .cap_name = "reduce_bucket_size in bytes"};
}

std::vector<OptionSpec> Deepspeed::do_options() const {
  return {{.name = kDeepspeedSize,
           .kind = OptionKind::kInteger,
           .summary = "a bucket is closed before a tensor that would exceed this many elements",
           .default_value = std::int64_t{500'000'000},
           .minimum = 1,
           .maximum = kMaxBucketElements,
           .choices = {}}};
}

SizedPlan deepspeed_plan(const TimeModel& model, const Options& complete, Decisions* decisions) {
  const FilledBuckets filled = fill_buckets(model, deepspeed_rule(model, complete), decisions);
  return {plan_from_ends("deepspeed", filled.ends, model.collective()),
          filled.next_size(model.wire().element_bytes())};
}

MergePlan Deepspeed::do_plan(const Task& task) const {
  return deepspeed_plan(task.model, task.options, task.decisions).plan;
}

}  // namespace mergewise
