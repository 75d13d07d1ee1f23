// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/sharding/fsdp_settings.hpp"

#include "bench/core/text.hpp"
#include "bench/plan/blocks.hpp"
#include "bench/tools/advice/training_code.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

using SettingRows = std::vector<std::vector<std::string>>;

constexpr const char* kSameParameters =
    "All ranks and all micro-batches must use the same parameters.";

const char* torch_dtype(DType dtype) {
  if (dtype == DType::kFloat32) return "torch.float32";
  return dtype == DType::kBfloat16 ? "torch.bfloat16" : "torch.float16";
}

// FSDP2 casts only parameters, and a batch norm rejects statistics of another type than its
// weights. Other buffers, such as rotary frequencies, need their precision.
std::string statistics_cast(DType dtype) {
  return fmt::format(
      R"(for n, b in model.named_buffers(): b.data = b.{}() if "running_" in n else b)",
      dtype == DType::kBfloat16 ? "bfloat16" : "half");
}

std::string blocks_text(const Profile& profile) {
  std::vector<ModelSegment> blocks = segments_of(profile);
  std::erase_if(blocks, [](const ModelSegment& segment) { return segment.block.empty(); });
  if (blocks.empty()) return "none, so the model is one unit";
  return fmt::format("{}, from {} on", blocks.size(), excerpt(blocks.back().block));
}

SettingRows calls_of_pytorch(const Sharding& sharding, Framework framework) {
  SettingRows rows;
  if (framework == Framework::kLightning)
    rows.push_back({"strategy", "ModelParallelStrategy, with these calls in configure_model()"});
  rows.push_back({"mesh", "mesh = " + mesh_call(sharding)});
  rows.push_back({"types", "policy = " + policy_call(sharding)});
  rows.push_back(
      {"each block",
       fmt::format("fully_shard(block, mesh=mesh, mp_policy=policy{})",
                   sharding.reshard_after_forward ? "" : ", reshard_after_forward=False")});
  rows.push_back({"then the model", "fully_shard(model, mesh=mesh, mp_policy=policy)"});
  for (const std::string& call : micro_batch_calls(sharding, "is_last"))
    rows.push_back({"each micro-batch", call});
  return rows;
}

SettingRows keys_of_accelerate(const Sharding& sharding, bool accumulates, bool is_trainer) {
  SettingRows rows{{"FSDP2", is_trainer
                                 ? R"(fsdp=True, fsdp_config={"version": 2})"
                                 : "fsdp_plugin=FullyShardedDataParallelPlugin(fsdp_version=2)"}};
  const auto add_key = [&](const char* name, const char* key, const std::string& value) {
    rows.push_back({name, is_trainer ? fmt::format("\"{}\": {} in fsdp_config", key, value)
                                     : fmt::format("{}={} in the plugin", key, value)});
  };
  if (!is_trainer) add_key("units", "auto_wrap_policy", "\"transformer_based_wrap\"");
  add_key("each block",
          is_trainer ? "transformer_layer_cls_to_wrap" : "transformer_cls_names_to_wrap",
          "[the names of their classes]");
  if (sharding.replicas > 1) rows.push_back({"replicas", replicas_argument(sharding)});
  if (sharding.param_dtype != DType::kFloat32) {
    rows.push_back(
        {"types", fmt::format(fmt::runtime(is_trainer ? "{}=True" : "mixed_precision=\"{}\""),
                              name_of(sharding.param_dtype))});
  }
  if (sharding.reduce_dtype != sharding.param_dtype)
    add_key("reduction", "mixed_precision_policy", policy_call(sharding));
  if (!sharding.reshard_after_forward)
    add_key("keep after forward", "reshard_after_forward", "False");
  if (accumulates && sharding.gradient_sync == GradientSync::kAlways) {
    rows.push_back(
        {"reduce always",
         is_trainer
             ? R"(accelerator_config={"gradient_accumulation_kwargs": {"sync_each_batch": True}})"
             : "sync_each_batch=True in GradientAccumulationPlugin"});
  }
  return rows;
}

}  // namespace

// The key `activation_checkpointing` of Accelerate's plugin is not named, because its second
// forward pass draws other masks for dropout.
FsdpSettingsTable fsdp_settings(const Profile& profile, const Sharding& sharding, DType weights,
                                Framework framework) {
  const FrameworkRules& rules = rules_of(framework);
  SettingRows rows =
      rules.shards_with_accelerate
          ? keys_of_accelerate(sharding, profile.accumulation > 1, framework == Framework::kTrainer)
          : calls_of_pytorch(sharding, framework);
  rows.insert(rows.begin(),
              {{"blocks", blocks_text(profile)},
               {"trained weights", fmt::format("stored as {}", torch_dtype(weights))}});
  const bool has_16_bit_weights = sharding.param_dtype != DType::kFloat32;
  if (has_16_bit_weights) rows.push_back({"batch norms", statistics_cast(sharding.param_dtype)});
  if (sharding.checkpointing) {
    rows.push_back({"checkpointing",
                    "torch.utils.checkpoint.checkpoint(..., use_reentrant=False) for each block"});
  }
  if (sharding.compressor != "none")
    rows.push_back({"after sharding", compressing_call(sharding.compressor)});
  FsdpSettingsTable table{{"setting", fmt::format("in {}", rules.name)}, std::move(rows)};
  table.warnings = {
      "Tied weights must be in one unit. Check that they are still one tensor after sharding.",
      "FSDP does not broadcast the initial weights as DDP does, so make them equal on all ranks.",
      fmt::format("{} Otherwise FSDP mixes up gradients or hangs, as with idle experts, "
                  "alternating heads or layer drop.",
                  kSameParameters),
      kNoEvaluationInsideStep};
  if (has_16_bit_weights) {
    table.warnings.push_back(
        fmt::format("Batch norms raise an error without the cast of their statistics. It keeps "
                    "them in {}, so check the model's accuracy in evaluation.",
                    name_of(sharding.param_dtype)));
  }
  if (std::ranges::any_of(profile.segments, &ModelSegment::quantized_bytes)) {
    table.rows.push_back({"quantized weights", fmt::format("bnb_4bit_quant_storage={}",
                                                           torch_dtype(sharding.param_dtype))});
  }
  return table;
}

std::string fsdp_change_code(const Sharding& from, const Sharding& to, Framework framework) {
  const bool has_keys = rules_of(framework).shards_with_accelerate;
  const bool is_trainer = framework == Framework::kTrainer;
  std::vector<std::string> lines{fmt::format("# {}", kSameParameters)};
  if (framework == Framework::kLightning) lines.emplace_back("# In configure_model():");
  if (to.reduce_dtype != from.reduce_dtype) {
    lines.emplace_back(has_keys ? "# Pass this to the FSDP plugin as mixed_precision_policy:"
                                : "# Pass this to each fully_shard() as mp_policy:");
    lines.push_back("policy = " + policy_call(to));
  }
  if (to.reshard_after_forward != from.reshard_after_forward) {
    lines.push_back(fmt::format("# {}", kNoEvaluationInsideStep));
    if (has_keys) lines.emplace_back(is_trainer ? "# In fsdp_config:" : "# In the FSDP plugin:");
    lines.emplace_back(has_keys ? "reshard_after_forward=False"
                                : "model.set_reshard_after_forward(False)");
  }
  if (to.compressor != from.compressor) lines.push_back(compressing_call(to.compressor));
  const std::vector<std::string> each = micro_batch_calls(to, "last");
  if (each == micro_batch_calls(from, "last")) return join(lines, "\n");
  if (has_keys) {
    lines.emplace_back(
        is_trainer ? "# In gradient_accumulation_kwargs of accelerator_config:"
                   : "# In GradientAccumulationPlugin, with accelerator.accumulate(model):");
    lines.emplace_back("sync_each_batch=False");
  } else {
    lines.emplace_back("# Before each micro-batch, where `last` marks the last one of a step:");
    lines.append_range(each);
  }
  return join(lines, "\n");
}

std::string mesh_call(const Sharding& sharding) {
  if (sharding.replicas == 1)
    return fmt::format(R"(init_device_mesh("cuda", ({},)))", sharding.shard_ranks);
  return fmt::format(R"(init_device_mesh("cuda", ({}, {}), mesh_dim_names=("replicate", "shard")))",
                     sharding.replicas, sharding.shard_ranks);
}

std::string policy_call(const Sharding& sharding) {
  return fmt::format("MixedPrecisionPolicy({}, reduce_dtype={})", torch_dtype(sharding.param_dtype),
                     torch_dtype(sharding.reduce_dtype));
}

std::string replicas_argument(const Sharding& sharding) {
  return fmt::format("parallelism_config=ParallelismConfig(dp_replicate_size={}, dp_shard_size={})",
                     sharding.replicas, sharding.shard_ranks);
}

std::vector<std::string> micro_batch_calls(const Sharding& sharding, const std::string& last) {
  std::vector<std::string> calls;
  const auto add = [&](bool applies, const char* method) {
    if (applies) calls.push_back(fmt::format("model.{}({})", method, last));
  };
  add(!sharding.reshard_after_backward, "set_reshard_after_backward");
  add(sharding.gradient_sync == GradientSync::kLast, "set_requires_gradient_sync");
  add(sharding.gradient_sync == GradientSync::kAllReduceLast, "set_requires_all_reduce");
  return calls;
}

std::string fsdp1_sentence(const Sharding& from, const Sharding& to) {
  std::vector<std::string> parts;
  if (to.reshard_after_forward != from.reshard_after_forward)
    parts.emplace_back(to.replicas > 1 ? "`ShardingStrategy._HYBRID_SHARD_ZERO2`"
                                       : "`ShardingStrategy.SHARD_GRAD_OP`");
  if (to.gradient_sync != from.gradient_sync)
    parts.emplace_back("`no_sync()` for all micro-batches but the last");
  if (to.reduce_dtype != from.reduce_dtype) parts.emplace_back("a `reduce_dtype` of 16 bits");
  return "Use " + join(parts, " and ") + ".";
}

}  // namespace mergewise
