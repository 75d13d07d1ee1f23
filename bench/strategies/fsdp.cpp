// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/fsdp.hpp"

#include "bench/config/grad_dtype.hpp"
#include "bench/core/error.hpp"
#include "bench/plan/fsdp_schedule.hpp"
#include "bench/strategies/size_rule.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

constexpr const char* kReshard = "reshard_after_forward";
constexpr const char* kReshardAfterBackward = "reshard_after_backward";
constexpr const char* kShardRanks = "shard_ranks";
constexpr const char* kParamDtype = "param_dtype";
constexpr const char* kReduceDtype = "reduce_dtype";
constexpr const char* kGradientSync = "sync";
constexpr const char* kCheckpointing = "checkpointing";

void explain_blocks(const std::vector<std::size_t>& ends, Decisions& decisions) {
  for (std::size_t border = 1; border < ends.back(); ++border) {
    Decision decision;
    decision.border = border;
    decision.merged = !std::binary_search(ends.begin(), ends.end(), border);
    decision.why = decision.merged ? "both tensors are in one block" : "a block ends here";
    decisions.push_back(std::move(decision));
  }
}

// The first choice is the default.
OptionSpec word_option(const char* name, const char* summary,
                       const std::vector<std::string>& choices) {
  return {.name = name,
          .kind = OptionKind::kWord,
          .summary = summary,
          .default_value = choices.front(),
          .choices = choices};
}

// These are the options that only FSDP2's schedule has.
std::vector<OptionSpec> fsdp2_options() {
  const std::vector<std::string> dtypes{"auto", "fp32", "bf16", "fp16"};
  return {
      word_option(kReshardAfterBackward,
                  "false: parameters stay gathered until the next micro-batch", {"true", "false"}),
      word_option(
          kGradientSync,
          "last: only the last micro-batch reduces; all_reduce_last: the others reduce-scatter too",
          {"always", "all_reduce_last", "last"}),
      {.name = kShardRanks,
       .kind = OptionKind::kInteger,
       .summary = "the ranks that shard one replica; fewer than all means HSDP",
       .default_value = std::string("all"),
       .minimum = 1,
       .maximum = 1 << 20,
       .choices = {"all"}},
      word_option(kParamDtype, "the type of the gathered parameters; auto: the arithmetic's",
                  dtypes),
      word_option(kReduceDtype, "the type of the reduction; auto: the gradients'", dtypes),
      word_option(kCheckpointing,
                  "true: each block repeats its forward pass, and saves only its input",
                  {"false", "true"})};
}

bool has_default(const Options& complete, const OptionSpec& spec) {
  return complete.values().at(spec.name) == spec.default_value;
}

Sharding sharding_of(const TimeModel& model, const Options& complete, int ranks) {
  const auto dtype = [&](const char* name, DType automatic) {
    return complete.is_word(name, "auto") ? automatic : grad_dtypes().at(complete.word(name));
  };
  Sharding sharding;
  sharding.param_dtype = dtype(kParamDtype, model.param_dtype().value_or(model.grad_dtype()));
  sharding.reduce_dtype = dtype(kReduceDtype, model.grad_dtype());
  sharding.shard_ranks = shard_ranks_of(complete).value_or(ranks);
  if (ranks % sharding.shard_ranks != 0) {
    throw UnsupportedError(
        fmt::format("strategy 'fsdp' has shard_ranks={}, expected a divisor of the {} ranks: "
                    "change one of them",
                    sharding.shard_ranks, ranks));
  }
  sharding.replicas = ranks / sharding.shard_ranks;
  sharding.reshard_after_forward = complete.is_word(kReshard, "true");
  sharding.reshard_after_backward = complete.is_word(kReshardAfterBackward, "true");
  for (const GradientSync sync : {GradientSync::kAllReduceLast, GradientSync::kLast}) {
    if (complete.is_word(kGradientSync, name_of(sync))) sharding.gradient_sync = sync;
  }
  sharding.checkpointing = model.checkpointing() || complete.is_word(kCheckpointing, "true");
  sharding.compressor = model.wire().compressor();
  return sharding;
}

MergePlan plan_of_blocks(const TimeModel& model, int shard_ranks) {
  const std::vector<std::size_t>& ends = model.block_ends();
  std::vector<Bytes> padding;
  for (std::size_t i = 0; i < ends.size(); ++i) {
    padding.push_back(model.shard_padding(i == 0 ? 0 : ends[i - 1], ends[i], shard_ranks));
  }
  MergePlan plan = reduce_scatter_all_gather_plan("fsdp", ends, padding);
  plan.sharded = true;
  return plan;
}

// The embedding and the head are units of their own, as in TorchTitan.
MergePlan plan_without_root(const TimeModel& model, int ranks, bool reshards) {
  MergePlan plan = plan_of_blocks(model, ranks);
  // The head's parameters are kept, since the backward pass begins with them. A head without a
  // matrix of its own uses the embedding's, which is then kept too.
  const std::vector<std::size_t>& ends = model.block_ends();
  const bool tied = model.only_vectors(0, ends.front());
  for (std::size_t i = ends.size() + (tied ? 1 : 0); i + 1 < plan.groups.size(); ++i) {
    plan.groups[i].again_in_backward = reshards;
  }
  return plan;
}

}  // namespace

std::optional<int> shard_ranks_of(const Options& given) {
  const Options complete = resolve(Fsdp().options(), given);
  if (complete.is_word(kShardRanks, "all")) return std::nullopt;
  return static_cast<int>(complete.integer(kShardRanks));
}

MergePlan fsdp_plan(const TimeModel& model, const Sharding& sharding) {
  require_costs(model, sharding);
  MergePlan plan = plan_of_blocks(model, sharding.shard_ranks);
  plan.sharding = sharding;
  for (std::size_t block = 0; block < model.block_ends().size(); ++block) {
    Group& gather = plan.groups[plan.groups.size() - 1 - block];
    gather.in_root = plan.groups[block].in_root = model.in_root(block);
    gather.again_in_backward = sharding.reshard_after_forward && !gather.in_root;
  }
  return plan;
}

std::vector<OptionSpec> Fsdp::do_options() const {
  std::vector<OptionSpec> specs = fsdp2_options();
  specs.insert(
      specs.begin(),
      word_option(kReshard, "true: a block's parameters are gathered again for its backward pass",
                  {"true", "false"}));
  return specs;
}

Options Fsdp::do_recorded(const Options& given) const {
  Options shown = resolve(options(), given);
  for (const OptionSpec& spec : fsdp2_options()) {
    if (has_default(shown, spec)) shown.erase(spec.name);
  }
  return shown;
}

MergePlan Fsdp::do_plan(const Task& task) const {
  const TimeModel& model = task.model;
  const int ranks = model.require_ranks("strategy 'fsdp'");
  if (task.decisions != nullptr) explain_blocks(model.block_ends(), *task.decisions);
  const auto is_default = [&](const OptionSpec& spec) { return has_default(task.options, spec); };
  // The results of a profile that says nothing about FSDP2 must stay comparable with stored ones.
  if (!model.param_dtype() && model.segments().empty() &&
      std::ranges::all_of(fsdp2_options(), is_default)) {
    return plan_without_root(model, ranks, task.options.is_word(kReshard, "true"));
  }
  return fsdp_plan(model, sharding_of(model, task.options, ranks));
}

}  // namespace mergewise
