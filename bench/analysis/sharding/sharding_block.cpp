// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/sharding/sharding_block.hpp"

#include "bench/analysis/advice/training_code.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/blocks.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

const char* torch_dtype(DType dtype) {
  if (dtype == DType::kFloat32) return "torch.float32";
  return dtype == DType::kBfloat16 ? "torch.bfloat16" : "torch.float16";
}

std::string block_literal(const std::string& name) {
  return nlohmann::json(name).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// Returns an expression for these modules of `owner`. A user's names appear only in string
// literals.
std::string modules_expression(const std::vector<std::string>& names, const char* owner) {
  if (names.empty()) return "[]";
  const std::string list = names[0].substr(0, names[0].rfind('.') + 1);
  bool is_numbered = true;
  for (std::size_t i = 0; i < names.size(); ++i)
    is_numbered = is_numbered && names[i] == list + std::to_string(i);
  if (is_numbered)
    return fmt::format("[{}.get_submodule({} + str(i))\n{:10}for i in range({})]", owner,
                       block_literal(list), "", names.size());
  constexpr std::size_t kLineWidth = 74;
  std::vector<std::string> lines;
  for (const std::string& name : names) {
    const std::string literal = block_literal(name);
    if (lines.empty() || lines.back().size() + literal.size() > kLineWidth)
      lines.emplace_back("\n   ");
    lines.back() += " " + literal + ",";
  }
  return fmt::format("list(map({}.get_submodule, [{}\n]))", owner, join(lines, ""));
}

// With `searches`, `model` may be a module around the recorded one.
std::string blocks_code(const Profile& profile, bool of_transformers, bool searches = false) {
  std::vector<std::string> names;
  for (const ModelSegment& segment : segments_of(profile)) names.push_back(segment.block);
  std::erase(names, "");
  std::ranges::reverse(names);
  if (of_transformers && !has_segments(profile))
    return "blocks = model." + names.at(0).substr(0, names.at(0).rfind('.')) + "\n";
  // get_peft_model() puts this before all names, but add_adapter() does not.
  constexpr std::string_view kPeft = "base_model.model.";
  const bool adapted =
      std::ranges::all_of(names, [&](const auto& name) { return name.starts_with(kPeft); });
  if (names.empty() || !(adapted || searches))
    return "blocks = " + modules_expression(names, "model") + "\n";
  for (std::string& name : names) name.erase(0, adapted ? kPeft.size() : 0);
  return fmt::format(R"(base = next(one for one in model.modules()
            if {} in dict(one.named_modules()))
blocks = {}
)",
                     block_literal(names.back()), modules_expression(names, "base"));
}

std::string software_comments(const MemoryConfig& memory) {
  std::string lines;
  if (memory.loss == LossKind::kBf16)
    lines += "# The memory assumes that your loss keeps its logits in bf16.\n";
  if (memory.loss == LossKind::kChunked)
    lines += "# The memory assumes that your loss is chunked, as Liger Kernel's is.\n";
  if (memory.attention == AttentionKind::kFlash)
    lines += "# The memory assumes that your model uses flash attention.\n";
  return lines;
}

constexpr const char* kImportCheckpoint = "from torch.distributed._composable import checkpoint\n";

std::string checkpoint_lines(bool of_transformers, const char* owner = "model") {
  if (!of_transformers) return "for block in blocks:\n    checkpoint(block)\n";
  return fmt::format(R"(if hasattr({0}, "activation_checkpointing_enable"):
    {0}.activation_checkpointing_enable()
else:  # older releases of Transformers
    {0}.gradient_checkpointing_enable({{"use_reentrant": False}})
)",
                     owner);
}

// from_pretrained() gives a model in evaluation mode, which would turn checkpointing off.
std::string preparation_code(const ShardedModel& model, const Sharding& sharding) {
  std::string code = model.of_transformers ? software_comments(model.memory) : "";
  if (!model.traits) code += "# All ranks must run the same blocks, so turn off any layer drop.\n";
  if (std::ranges::any_of(model.profile.segments, &ModelSegment::quantized_bytes)) {
    code += fmt::format(
        "# Load the model quantized, and stored as FSDP needs it:\n# bnb_4bit_quant_storage={}\n",
        torch_dtype(sharding.param_dtype));
  }
  code += model.of_transformers ? "model.train().config.use_cache = False\n" : "model.train()\n";
  code += blocks_code(model.profile, model.of_transformers);
  if (sharding.checkpointing) code += checkpoint_lines(model.of_transformers);
  if (!model.traits || model.traits->scalar_parameters) {
    code += R"(# FSDP takes no scalars, so these get the shape [1], in checkpoints too.
for scalar in [one for one in model.parameters() if one.dim() == 0]:
    scalar.data = scalar.data.reshape(1)
)";
  }
  return code;
}

// Units in fp32 would do too, but each would add three collectives and take a block's prefetch. An
// attribute of the instance hides the parameter of that name.
std::string fp32_norms_code(const std::optional<ModelTraits>& traits) {
  std::vector<std::string> tests;
  if (!traits || traits->batch_norms) tests.emplace_back("hasattr(norm, \"running_var\")");
  if (traits) {
    for (const std::string& name : traits->fp32_norms)
      tests.push_back("type(norm).__name__ == " + block_literal(name));
  }
  if (tests.empty()) return "";
  return fmt::format(R"(
def to_fp32(norm, *_):
    for name, weight in norm.named_parameters(recurse=False):
        vars(norm)[name] = weight.float()

def restore(norm, *_):
    for name, _ in norm.named_parameters(recurse=False):
        vars(norm).pop(name, None)

# These norms and their statistics stay in fp32.
for norm in model.modules():
    if {}:
        norm.float().register_forward_pre_hook(to_fp32)
        norm.register_forward_hook(restore, always_call=True)
)",
                     join(tests, " or "));
}

std::string stored_weight(const ShardedModel& model, DType gathered) {
  if (model.memory.sharded_weights() != DType::kFloat32)
    return "bfloat16()  # lossy: small updates vanish";
  const auto has_frozen = [&](const ModelSegment& one) { return one.frozen_bytes(gathered) > 0; };
  if (std::ranges::none_of(model.profile.segments, has_frozen)) return "float()";
  return fmt::format("to(\n{:16}torch.float32 if tensor.requires_grad else {})", "",
                     torch_dtype(gathered));
}

std::string mesh_code(const Sharding& sharding) {
  if (sharding.replicas == 1)
    return fmt::format("mesh = init_device_mesh(\"cuda\", ({},))\n", sharding.shard_ranks);
  return fmt::format(R"(mesh = init_device_mesh("cuda", ({}, {}),
                        mesh_dim_names=("replicate", "shard"))
)",
                     sharding.replicas, sharding.shard_ranks);
}

}  // namespace

std::string why_no_sharding_block(const ShardedModel& model, const Sharding& sharding) {
  const ModelTraits traits = model.traits.value_or(ModelTraits{});
  if (traits.layer_drop)
    return "FSDP hangs if ranks skip different blocks: set the model's layer drop to 0, and ask "
           "again.";
  if (traits.weights_outside_forward)
    return "the step uses weights outside the model's forward(), where FSDP does not gather them: "
           "move that work into forward(), and record it again.";
  if (traits.needs_fp32_weights && sharding.param_dtype != DType::kFloat32)
    return "the model did not run with 16-bit weights under autocast: fix that, or ask with "
           "`--arithmetic fp32`.";
  return "";
}

std::string sharding_imports(const ShardedModel& model, const Sharding& sharding) {
  return fmt::format(R"(import collections
{}import torch
{}from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard
from torch.distributed.tensor import DTensor
)",
                     sharding.compressor == "none" ? "" : "import mergewise\n",
                     sharding.checkpointing && !model.of_transformers ? kImportCheckpoint : "");
}

std::string sharding_block(const ShardedModel& model, const Sharding& sharding) {
  const std::string autocast = autocast_call(sharding);
  std::string code =
      preparation_code(model, sharding) + mesh_code(sharding) + policy_code(sharding, false);
  if (!autocast.empty()) code += fp32_norms_code(model.traits);
  code += fmt::format(R"(
# Only one unit at a time is whole on the GPU. It gets rank 0's weights.
def to_gpu(unit):
    for tensor in (*unit.parameters(), *unit.buffers()):
        if isinstance(tensor, DTensor):
            continue
        tensor.data = tensor.data.to("cuda").contiguous()
        torch.distributed.broadcast(tensor.data, src=0)
        is_weight = isinstance(tensor, torch.nn.Parameter)
        if is_weight and tensor.is_floating_point():
            tensor.data = tensor.data.{}

def uses(module):
    named = module.named_parameters(remove_duplicate=False)
    return collections.Counter(id(weight) for _, weight in named).items()

# A block whose weights are tied to others stays in the root's unit.
for block in [one for one in blocks if uses(one) <= uses(model)]:
    to_gpu(block)
    fully_shard(block, mesh=mesh, mp_policy=policy,
                reshard_after_forward={})
to_gpu(model)
fully_shard(model, mesh=mesh, mp_policy=policy)
)",
                      stored_weight(model, sharding.param_dtype),
                      sharding.reshard_after_forward ? "True" : "False");
  if (!autocast.empty()) code += "model.forward = " + autocast + "(model.forward)\n";
  return code + compression_code(sharding);
}

// Under Lightning, `model` is the LightningModule that holds the network.
std::string checkpointing_code(const Profile& profile, bool of_transformers) {
  if (!of_transformers)
    return kImportCheckpoint + blocks_code(profile, false, true) + checkpoint_lines(false);
  return R"(base = next(one for one in model.modules() if hasattr(one, "base_model_prefix"))
base.train().config.use_cache = False
)" + checkpoint_lines(true, "base");
}

std::string policy_code(const Sharding& sharding, bool casts_inputs) {
  const std::string next = ",\n" + std::string(30, ' ');
  return fmt::format("policy = MixedPrecisionPolicy(param_dtype={}{}reduce_dtype={}{})\n",
                     torch_dtype(sharding.param_dtype), next, torch_dtype(sharding.reduce_dtype),
                     casts_inputs ? "" : next + "cast_forward_inputs=False");
}

std::string compression_code(const Sharding& sharding) {
  return sharding.compressor == "none" ? "" : compressing_call(sharding.compressor) + "\n";
}

std::string autocast_call(const Sharding& sharding) {
  if (sharding.param_dtype == DType::kFloat32) return "";
  return fmt::format("torch.autocast(\"cuda\", {})", torch_dtype(sharding.param_dtype));
}

}  // namespace mergewise
