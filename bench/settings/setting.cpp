// SPDX-License-Identifier: Apache-2.0
#include "bench/settings/setting.hpp"

#include "bench/core/quantity.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/deferral.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/settings/strategy_names.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

bool rounds_reduction(const FsdpSetting& setting) {
  return size_of(setting.sharding.reduce_dtype) < size_of(setting.grad_dtype);
}

GradientSync default_sync(const Training& training) {
  return training.rules().shards_with_accelerate && training.micro_batches > 1
             ? GradientSync::kLast
             : GradientSync::kAlways;
}

// torch.compile takes no cap below 1 MiB, so such a cap ranks after all other single caps.
int complexity_of_caps(const std::vector<Bytes>& caps) {
  if (caps.empty()) return 1;
  if (caps.size() > 1) return 3 + static_cast<int>(std::min(caps.size(), kMaxPastedCaps + 1));
  if (caps[0] < kMebibyte) return 4;
  return caps[0] % kMebibyte == 0 ? 2 : 3;
}

bool can_set_buckets(const DdpSetting& setting, const Training& training) {
  // Accelerate takes this value for its default, and does not pass it on.
  constexpr Bytes kDroppedCap = 25 * kMebibyte;
  const std::vector<Bytes>& caps = setting.caps;
  // We cannot know whether the model has unused parameters.
  if (setting.find_unused != training.current.find_unused) return false;
  if (training.rules().takes_any_caps || caps.empty()) return true;
  return caps.size() == 1 && caps[0] % kMebibyte == 0 && caps[0] != kDroppedCap;
}

bool can_set_switches(const Sharding& sharding, const Training& training) {
  const FrameworkRules& rules = training.rules();
  if (rules.has_own_loop) return true;
  if (!sharding.reshard_after_backward) return false;
  if (!rules.sets_reduce_dtype && sharding.reduce_dtype != sharding.param_dtype) return false;
  if (!rules.shards_with_accelerate) return sharding.gradient_sync == GradientSync::kAlways;
  return (sharding.shard_ranks > 1 || sharding.replicas == 1) &&
         sharding.gradient_sync != GradientSync::kAllReduceLast;
}

// A rule is named with the sizes and the times that were given for it.
std::string rule_name(const ChoiceConfig& rule) {
  Options numbers;
  const Options named = rule.named_options();
  for (const auto& [name, value] : named.values()) {
    const auto* number = std::get_if<std::int64_t>(&value);
    if (number == nullptr) continue;
    const auto in = [number](double size, const char* unit) {
      return fmt::format("{}{}", static_cast<double>(*number) / size, unit);
    };
    numbers.set(name, value);
    if (unit_of_key(name) == KeyUnit::kNs) numbers.set(name, in(1e6, "ms"));
    if (unit_of_key(name) == KeyUnit::kBytes && *number % kMebibyte == 0)
      numbers.set(name, in(kMebibyte, "MiB"));
  }
  return strategy_name(rule.id) +
         (numbers.values().empty() ? "" : " with " + options_text(numbers));
}

int changed_options(const ChoiceConfig& rule, const ChoiceConfig& present) {
  const auto& before = present.options.values();
  return static_cast<int>(std::ranges::count_if(rule.options.values(), [&](const auto& option) {
    return !before.contains(option.first) || before.at(option.first) != option.second;
  }));
}

std::string buckets_name(const DdpSetting& setting, const Training& training) {
  if (setting.rule) return rule_name(*setting.rule);
  const std::vector<Bytes>& caps = setting.caps;
  if (caps.size() > 1) return fmt::format("a list of {} caps", caps.size());
  if (caps.size() == 1) return caps_argument(caps);
  const FrameworkRules& rules = training.rules();
  return fmt::format("{}'s default",
                     rules.finds_unused && setting.find_unused ? rules.name : "DDP");
}

std::string sharding_name(const FsdpSetting& setting, const Training& training) {
  if (!is_default(setting, training))
    return (setting.sharding.replicas > 1 ? "" : "FSDP, ") +
           switches_text(switches_of(setting, training));
  const FrameworkRules& rules = training.rules();
  return rules.shards_with_accelerate ? fmt::format("{}'s default FSDP", rules.name)
                                      : "FSDP's default";
}

}  // namespace

std::string_view compression_of(const Setting& setting) {
  const auto* fsdp = std::get_if<FsdpSetting>(&setting);
  if (fsdp == nullptr) return std::get<DdpSetting>(setting).compressor;
  if (fsdp->sharding.compressor != "none" || !rounds_reduction(*fsdp))
    return fsdp->sharding.compressor;
  return name_of(fsdp->sharding.reduce_dtype);
}

std::string_view compression_id(const Setting& setting) {
  const std::string_view compressor = compression_of(setting);
  return compressor.substr(0, compressor.find(' '));
}

bool defers_updates(const Setting& setting) {
  const auto* ddp = std::get_if<DdpSetting>(&setting);
  return ddp != nullptr && ddp->rule && ddp->rule->id == kDeferredGatherStrategy;
}

Loss loss_of(const Setting& setting) {
  const std::string_view id = compression_id(setting);
  if (id == "none") return Loss::kNone;
  if (id == "fp16" || id == "bf16") return Loss::kHalf;
  if (id == "int8") return Loss::kInt8;
  return id == "int4" ? Loss::kInt4 : Loss::kOther;
}

Hazard hazard_of(const Setting& setting, const Training& training) {
  const Loss loss = loss_of(setting);
  if (loss > Loss::kInt8) return loss == Loss::kInt4 ? Hazard::kInt4 : Hazard::kStrongCompressor;
  int bf16_ranks = compression_id(setting) == "bf16" ? training.ranks : 0;
  if (const auto* fsdp = std::get_if<FsdpSetting>(&setting)) {
    // FSDP reduces in fp16 only if it computes in fp16. int8 adds the replicas in fp32.
    if (loss == Loss::kInt8 && rounds_reduction(*fsdp) &&
        fsdp->sharding.reduce_dtype == DType::kBfloat16)
      bf16_ranks = fsdp->sharding.shard_ranks;
  } else if (compression_id(setting) == "fp16" && !training.has_loss_scale) {
    return Hazard::kUnscaledFp16;
  }
  return bf16_ranks > kMaxBf16Ranks ? Hazard::kWideBf16Sum : Hazard::kNone;
}

Complexity complexity_of(const Setting& setting, const Training& training) {
  if (training.keeps_rule) {
    return {.changes = changed_options(std::get<DdpSetting>(setting).rule.value(),
                                       training.current.rule.value())};
  }
  if (const auto* ddp = std::get_if<DdpSetting>(&setting))
    return {.changes = (changes_buckets(*ddp, training) ? complexity_of_caps(ddp->caps) : 0) +
                       (ddp->checkpointing != training.current.checkpointing ? 1 : 0)};
  const auto& fsdp = std::get<FsdpSetting>(setting);
  const Sharding& sharding = fsdp.sharding;
  const auto count = [](std::initializer_list<bool> switches) {
    return static_cast<int>(std::ranges::count(switches, true));
  };
  return {true, count({rounds_reduction(fsdp), sharding.compressor != "none"}),
          count({sharding.replicas > 1,
                 !sharding.reshard_after_forward || !sharding.reshard_after_backward,
                 sharding.gradient_sync != default_sync(training), sharding.checkpointing})};
}

bool can_set(const Setting& setting, const Training& training) {
  if (const auto* ddp = std::get_if<DdpSetting>(&setting))
    return !changes_buckets(*ddp, training) || can_set_buckets(*ddp, training);
  return can_set_switches(std::get<FsdpSetting>(setting).sharding, training);
}

bool is_default(const Setting& setting, const Training& training) {
  const auto* fsdp = std::get_if<FsdpSetting>(&setting);
  if (const auto* ddp = std::get_if<DdpSetting>(&setting)) return ddp->caps.empty() && !ddp->rule;
  Sharding usual = default_sharding(fsdp->sharding.param_dtype, fsdp->grad_dtype, training);
  usual.shard_ranks = fsdp->sharding.shard_ranks;
  return fsdp->sharding == usual;
}

bool changes_buckets(const DdpSetting& setting, const Training& training) {
  return !training.overlaps || setting.caps != training.current.caps ||
         setting.rule != training.current.rule ||
         setting.find_unused != training.current.find_unused;
}

// PyTorch refuses its bf16 hook without NCCL, and Lightning registers no hook on CPUs.
bool uses_pytorch_hook(const DdpSetting& setting, const Training& training) {
  return (setting.compressor == "fp16" || setting.compressor == "bf16") && training.uses_nccl &&
         training.rules().takes_hooks;
}

Sharding default_sharding(DType param_dtype, DType grad_dtype, const Training& training) {
  return {.param_dtype = param_dtype,
          .reduce_dtype = training.rules().shards_with_accelerate ? param_dtype : grad_dtype,
          .shard_ranks = training.ranks,
          .gradient_sync = default_sync(training)};
}

std::vector<SwitchName> switches_of(const FsdpSetting& setting, const Training& training) {
  const Sharding& sharding = setting.sharding;
  const Sharding usual = default_sharding(sharding.param_dtype, setting.grad_dtype, training);
  std::vector<SwitchName> found;
  const auto add = [&](bool applies, std::string name, std::string meaning, bool lossy = false) {
    if (applies) found.push_back({std::move(name), std::move(meaning), lossy});
  };
  add(sharding.replicas > 1, fmt::format("HSDP {}x{}", sharding.replicas, sharding.shard_ranks),
      fmt::format("Each of {} replicas is sharded over {}.", sharding.replicas,
                  counted(sharding.shard_ranks, "rank")));
  add(!sharding.reshard_after_forward && sharding.reshard_after_backward, "keep after forward",
      "Parameters stay gathered for the backward pass.");
  add(sharding.reshard_after_forward && !sharding.reshard_after_backward, "keep after backward",
      "Parameters stay gathered for the next micro-batch's forward pass.");
  add(!sharding.reshard_after_forward && !sharding.reshard_after_backward, "gather once",
      "Parameters stay gathered for all micro-batches of a step.");
  add(sharding.gradient_sync == GradientSync::kAllReduceLast, "all-reduce once",
      "The replicas exchange gradients only in the last micro-batch.");
  add(sharding.gradient_sync == GradientSync::kLast, "reduce once",
      "Each rank keeps whole gradients until the last micro-batch.");
  add(sharding.gradient_sync == GradientSync::kAlways &&
          usual.gradient_sync != sharding.gradient_sync,
      "reduce always", "Gradients are reduced and sharded in every micro-batch.");
  add(sharding.unit_bytes > 0, "units of " + human_bytes(sharding.unit_bytes),
      "Neighbouring layers are gathered and reduced together.");
  add(sharding.prefetches_all, "prefetch all",
      "A forward pass issues all its all-gathers at once.");
  const auto buffers = sharding.reduce_scatter_buffers;
  add(buffers != 1, (buffers ? std::to_string(*buffers) : "all") + " reduce-scatter buffers",
      "The backward pass continues while earlier reduce-scatters run.");
  add(sharding.checkpointing, "checkpointing",
      "Each block repeats its forward pass to save memory.");
  add(rounds_reduction(setting) || sharding.reduce_dtype != usual.reduce_dtype,
      fmt::format("{} reduction", name_of(sharding.reduce_dtype)),
      fmt::format("Gradients are sent and added in {}.", name_of(sharding.reduce_dtype)),
      rounds_reduction(setting));
  add(sharding.compressor != "none", sharding.compressor,
      "Gradients are quantized between the replicas.", true);
  return found;
}

std::string switches_text(const std::vector<SwitchName>& switches) {
  std::string text;
  for (const SwitchName& named : switches) text += (text.empty() ? "" : ", ") + named.name;
  return text;
}

std::string caps_argument(const std::vector<Bytes>& caps) {
  std::vector<std::string> numbers;
  for (const Bytes cap : caps) {
    std::string& number = numbers.emplace_back(fixed(cap_mebibytes(cap), 7));
    number.erase(number.find_last_not_of('0') + 1);
    if (number.ends_with('.')) number.pop_back();
  }
  return caps.size() == 1 ? "bucket_cap_mb=" + numbers[0]
                          : "bucket_cap_mb_list=[" + join(numbers) + "]";
}

std::string setting_name(const Setting& setting, const Training& training) {
  const auto* ddp = std::get_if<DdpSetting>(&setting);
  if (ddp == nullptr) return sharding_name(std::get<FsdpSetting>(setting), training);
  if (defers_updates(setting)) return "defer_updates";
  if (ddp->checkpointing || training.current.checkpointing) {
    Training plain = training;
    plain.current.checkpointing = false;
    const std::string rest = setting_name(
        DdpSetting{ddp->caps, ddp->find_unused, ddp->compressor, false, ddp->rule}, plain);
    if (ddp->caps.empty() && !ddp->rule && ddp->compressor == "none")
      return ddp->checkpointing ? "DDP with checkpointing" : "DDP without checkpointing";
    return rest + (ddp->checkpointing ? " and checkpointing" : " and no checkpointing");
  }
  if (loss_of(setting) == Loss::kNone) return buckets_name(*ddp, training);
  return ddp->compressor + (uses_pytorch_hook(*ddp, training) ? " hook" : "") +
         (changes_buckets(*ddp, training) ? " with " + buckets_name(*ddp, training) : "");
}

std::string setting_subject(const Setting& setting, const Training& training) {
  const std::string name = setting_name(setting, training);
  const auto* ddp = std::get_if<DdpSetting>(&setting);
  if (ddp == nullptr) return is_default(setting, training) ? name : '"' + name + '"';
  if (defers_updates(setting)) return "`" + name + "`";
  if (loss_of(setting) == Loss::kNone && ddp->caps.size() > 1) return "A" + name.substr(1);
  return (uses_pytorch_hook(*ddp, training) ? "The " : "") + name;
}

}  // namespace mergewise
