// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/fsdp.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/fsdp_schedule.hpp"
#include "bench/strategies/dtype_option.hpp"
#include "bench/strategies/size_rule.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

constexpr const char* kReshard = "reshard_after_forward";
constexpr const char* kReshardAfterBackward = "reshard_after_backward";
constexpr const char* kShardRanks = "shard_ranks";
constexpr const char* kGradientSync = "sync";
constexpr const char* kCheckpointing = "checkpointing";
constexpr const char* kUnitBytes = "unit_bytes";
constexpr const char* kPrefetch = "prefetch";
constexpr const char* kScatterBuffers = "reduce_scatter_buffers";

void explain_units(const std::vector<std::size_t>& ends, const char* unit, Decisions& decisions) {
  for (std::size_t border = 1; border < ends.back(); ++border) {
    Decision decision;
    decision.border = border;
    decision.merged = !std::ranges::binary_search(ends, border);
    decision.why = decision.merged ? fmt::format("both tensors are in one {}", unit)
                                   : fmt::format("a {} ends here", unit);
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

std::vector<OptionSpec> fsdp_options() {
  return {
      word_option(kReshard, "true: a block's parameters are gathered again for its backward pass",
                  {"true", "false"}),
      word_option(kReshardAfterBackward,
                  "false: parameters stay gathered until the next micro-batch", {"true", "false"}),
      word_option(kGradientSync,
                  "with gradient accumulation; last: only the last micro-batch reduces gradients; "
                  "all_reduce_last: every micro-batch reduce-scatters, but only the last "
                  "all-reduces between replicas",
                  {"always", "all_reduce_last", "last"}),
      {.name = kShardRanks,
       .kind = OptionKind::kInteger,
       .summary = "the ranks that shard one replica; fewer than all means HSDP",
       .default_value = std::string("all"),
       .minimum = 1,
       .maximum = 1 << 20,
       .choices = {"all"}},
      detail::dtype_option(
          detail::kParamDtype,
          "the type of the gathered parameters; auto: the type in which the layers compute"),
      detail::dtype_option(detail::kReduceDtype, "the type of the reduction; auto: the gradients'"),
      word_option(kCheckpointing,
                  "true: each block repeats its forward pass, and saves only its input",
                  {"false", "true"}),
      {.name = kUnitBytes,
       .kind = OptionKind::kInteger,
       .summary = "a unit joins neighbouring layers up to this many bytes; blocks: a unit for each "
                  "block; tuned: the fewest units within 1 % of the best prediction",
       .default_value = std::string("blocks"),
       .minimum = 1,
       .choices = {"blocks", kTuned}},
      {.name = kPrefetch,
       .kind = OptionKind::kInteger,
       .summary = "units gathered ahead of the forward pass; all: back to back",
       .default_value = std::int64_t{1},
       .minimum = 1,
       .maximum = 1,
       .choices = {"all"}},
      {.name = kScatterBuffers,
       .kind = OptionKind::kInteger,
       .summary = "reduce-scatters that may be unfinished before the backward pass waits",
       .default_value = std::int64_t{1},
       .minimum = 1,
       .choices = {"all"}}};
}

Sharding sharding_of(const TimeModel& model, const Options& complete, int ranks) {
  Sharding sharding;
  sharding.param_dtype = detail::chosen_dtype(complete, detail::kParamDtype,
                                              model.param_dtype().value_or(model.grad_dtype()));
  sharding.reduce_dtype = detail::chosen_dtype(complete, detail::kReduceDtype, model.grad_dtype());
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
  if (!complete.is_word(kUnitBytes, "blocks")) sharding.unit_bytes = complete.integer(kUnitBytes);
  sharding.prefetches_all = complete.is_word(kPrefetch, "all");
  sharding.reduce_scatter_buffers = complete.is_word(kScatterBuffers, "all")
                                        ? std::nullopt
                                        : std::optional(complete.integer(kScatterBuffers));
  return sharding;
}

// With joined layers, the root has the first unit in forward order. FSDP reduces that one last
// anyway, and a weight that the embedding shares with the head must be in the root.
SizedPlan plan_of_job(const TimeModel& model, const Sharding& sharding) {
  require_costs(model, sharding);
  const bool joins = sharding.unit_bytes > 0;
  const auto [ends, next_size] =
      joins ? join_layers(model, sharding.unit_bytes) : JoinedLayers{model.block_ends()};
  std::vector<Bytes> padding;
  for (std::size_t i = 0; i < ends.size(); ++i)
    padding.push_back(model.shard_padding(i == 0 ? 0 : ends[i - 1], ends[i], sharding.shard_ranks));
  MergePlan plan = reduce_scatter_all_gather_plan("fsdp", ends, padding);
  plan.sharded = true;
  plan.sharding = sharding;
  for (std::size_t unit = 0; unit < ends.size(); ++unit) {
    Group& gather = plan.groups[plan.groups.size() - 1 - unit];
    gather.in_root = plan.groups[unit].in_root =
        joins ? unit + 1 == ends.size() : model.in_root(unit);
    gather.again_in_backward = sharding.reshard_after_forward && !gather.in_root;
    if (sharding.prefetches_all) gather.release = BeforeForward{};
  }
  return {std::move(plan), next_size};
}

SizedPlan plan_of_options(const TimeModel& model, const Options& complete,
                          Decisions* /*decisions*/) {
  return plan_of_job(model, sharding_of(model, complete, model.require_ranks("strategy 'fsdp'")));
}

}  // namespace

std::optional<int> shard_ranks_of(const Options& given) {
  const Options complete = resolve(Fsdp().options(), given);
  if (complete.is_word(kShardRanks, "all")) return std::nullopt;
  return static_cast<int>(complete.integer(kShardRanks));
}

Options fsdp_replay_options() {
  return Options({{kReshard, "false"}, {kPrefetch, "all"}, {kScatterBuffers, "all"}});
}

MergePlan fsdp_plan(const TimeModel& model, const Sharding& sharding) {
  return plan_of_job(model, sharding).plan;
}

std::vector<OptionSpec> Fsdp::do_options() const { return fsdp_options(); }

// Histories name a case by these options, and have `reshard_after_forward` in every name.
Options Fsdp::do_recorded(const Options& given) const {
  Options shown = resolve(options(), given);
  for (const OptionSpec& spec : fsdp_options()) {
    const bool has_default = shown.values().at(spec.name) == spec.default_value;
    if (has_default && spec.name != kReshard) shown.erase(spec.name);
  }
  return shown;
}

std::string Fsdp::do_replay_obstacle(const Options& given, const TimeModel* model) const {
  const Options complete = resolve(options(), given);
  const Options needed = fsdp_replay_options();
  std::vector<std::string> missing;
  for (const OptionSpec& spec : do_options()) {
    const OptionValue wanted =
        needed.contains(spec.name) ? needed.values().at(spec.name) : spec.default_value;
    const bool is_free = spec.name == kUnitBytes || spec.name == detail::kParamDtype;
    if (!is_free && complete.values().at(spec.name) != wanted)
      missing.push_back(spec.name + "=" + to_string(wanted));
  }
  if (!missing.empty()) return "needs " + join_with_and(missing);
  if (model == nullptr) return "";
  if (model->micro_batches() > 1) return "needs a step of one micro-batch";
  if (model->has_unused_tensors()) return "cannot gather unused parameters without reducing them";
  return model->has_frozen_weights() ? "cannot gather frozen weights" : "";
}

MergePlan Fsdp::do_plan(const Task& task) const {
  // Real FSDP2 pays for each unit on the host, which the prediction lacks.
  constexpr double kTie = 0.01;
  MergePlan plan =
      plan_with_size(task.model, task.options, kUnitBytes, plan_of_options, nullptr, kTie);
  if (task.decisions != nullptr)
    explain_units(plan.ends(), task.options.is_word(kUnitBytes, "blocks") ? "block" : "unit",
                  *task.decisions);
  return plan;
}

}  // namespace mergewise
