// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/megatron.hpp"

#include "bench/strategies/dtype_option.hpp"

#include <algorithm>
#include <numeric>

namespace mergewise {
namespace {

// All of these count elements.
constexpr std::int64_t kMegatronMinElements = 40'000'000;
constexpr std::int64_t kMegatronPerRank = 1'000'000;
constexpr std::int64_t kTensorAlignment = 64;
constexpr std::int64_t kBucketAlignment = 128;
constexpr std::int64_t kHighBandwidthAlignment = 1 << 16;

}  // namespace

SizeRule megatron_rule(const TimeModel& model, const Options& complete) {
  const Bytes element = model.wire().element_bytes();
  const std::int64_t size =
      complete.is_word(kMegatronSize, "auto")
          ? std::max(kMegatronMinElements, kMegatronPerRank * model.ranks().value_or(1))
          : complete.integer(kMegatronSize);
  return {.closing = Closing::kSoft,
          .cap = size * element,
          .cap_name = "bucket_size in bytes",
          .alignment =
              complete.is_word(kDistributedOptimizer, "true") ? kTensorAlignment * element : 1};
}

std::vector<OptionSpec> Megatron::do_options() const {
  return {
      {.name = kMegatronSize,
       .kind = OptionKind::kInteger,
       .summary = "a bucket is closed once it has this many elements, as --ddp-bucket-size; "
                  "auto: 40 million, or a million for each rank if that is more; "
                  "tuned: the size with the best prediction",
       .default_value = std::string("auto"),
       .minimum = 1,
       .maximum = kMaxBucketElements,
       .choices = {"auto", kTuned}},
      {.name = kDistributedOptimizer,
       .kind = OptionKind::kWord,
       .summary = "true: reduce-scatter in the backward pass, all-gather in the next forward pass",
       .default_value = std::string("false"),
       .choices = {"false", "true"}},
      {.name = kPadForBandwidth,
       .kind = OptionKind::kWord,
       .summary = "true: the distributed optimizer pads buckets to multiples of 65536 elements",
       .default_value = std::string("false"),
       .choices = {"false", "true"}},
      detail::dtype_option(
          detail::kParamDtype,
          "the type that the distributed optimizer gathers; "
          "auto: the type in which the layers compute, or else the gradients' type")};
}

// The default is dropped, so that the stored options match those of results without this option.
Options Megatron::do_recorded(const Options& given) const {
  Options shown = resolve(options(), given);
  if (shown.is_word(detail::kParamDtype, "auto")) shown.erase(detail::kParamDtype);
  return shown;
}

std::string Megatron::do_replay_obstacle(const Options& given, const TimeModel* /*model*/) const {
  const bool names_type = !resolve(options(), given).is_word(detail::kParamDtype, "auto");
  return names_type && !do_sends_halves(given)
             ? "gathers weights in param_dtype only with distributed_optimizer=true"
             : "";
}

bool Megatron::do_sends_halves(const Options& given) const {
  return resolve(options(), given).is_word(kDistributedOptimizer, "true");
}

SizedPlan megatron_plan(const TimeModel& model, const Options& complete, Decisions* decisions) {
  const FilledBuckets filled = fill_buckets(model, megatron_rule(model, complete), decisions);
  const auto next_size = filled.next_size(model.wire().element_bytes());
  // Megatron pads nothing without its distributed optimizer, whatever the flag for padding says.
  if (!complete.is_word(kDistributedOptimizer, "true"))
    return {plan_from_ends("megatron", filled.ends, model.collective()), next_size};
  const std::int64_t ranks = model.require_ranks("strategy 'megatron'");
  const bool wide = complete.is_word(kPadForBandwidth, "true");
  const Bytes multiple = model.wire().element_bytes() *
                         std::lcm(ranks, wide ? kHighBandwidthAlignment : kBucketAlignment);
  std::vector<Bytes> padding;
  for (std::size_t i = 0; i < filled.ends.size(); ++i) {
    const std::size_t begin = i == 0 ? 0 : filled.ends[i - 1];
    padding.push_back(padded_to(filled.sizes[i], multiple) - model.bytes(begin, filled.ends[i]));
  }
  MergePlan plan = reduce_scatter_all_gather_plan("megatron", filled.ends, padding);
  const DType gathered = detail::chosen_dtype(complete, detail::kParamDtype,
                                              model.param_dtype().value_or(model.grad_dtype()));
  if (gathered != model.grad_dtype()) plan.gather_dtype = gathered;
  plan.sharded_update = true;
  return {std::move(plan), next_size};
}

MergePlan Megatron::do_plan(const Task& task) const {
  return plan_with_size(task.model, task.options, kMegatronSize, megatron_plan, task.decisions);
}

}  // namespace mergewise
