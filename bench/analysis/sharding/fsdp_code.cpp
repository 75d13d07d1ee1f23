// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/sharding/fsdp_code.hpp"

#include "bench/analysis/advice/training_code.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/blocks.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <sstream>

namespace mergewise {
namespace {

// On a GPU, the default implementation would need another 4 bytes for each sharded parameter.
constexpr const char* kFusedAdam = "torch.optim.AdamW(model.parameters(), lr=2e-5, fused=True)";
constexpr const char* kImportFsdp =
    "from torch.distributed.device_mesh import init_device_mesh\n"
    "from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard\n";

const char* python_bool(bool value) { return value ? "True" : "False"; }

std::string indented_code(const std::string& code, std::size_t blanks) {
  std::istringstream lines(code);
  std::string text;
  for (std::string line; std::getline(lines, line);) text += std::string(blanks, ' ') + line + "\n";
  return text;
}

const char* torch_dtype(DType dtype) {
  if (dtype == DType::kFloat32) return "torch.float32";
  return dtype == DType::kBfloat16 ? "torch.bfloat16" : "torch.float16";
}

std::string block_literal(const std::string& name) {
  return nlohmann::json(name).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// Returns a short expression if the names count down to 0 in one list, and otherwise "".
std::string numbered_blocks(const std::vector<std::string>& names) {
  if (names.empty()) return "";
  const std::string list = names[0].substr(0, names[0].rfind('.') + 1);
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (names[i] != list + std::to_string(names.size() - 1 - i)) return "";
  }
  return fmt::format("[model.get_submodule({} + str(i))\n{:14}for i in range({})]",
                     block_literal(list), "", names.size());
}

// Returns an expression for the blocks' modules. A user's names appear only in string literals.
std::string blocks_expression(const Profile& profile, bool of_transformers) {
  std::vector<std::string> names;
  for (const ModelSegment& segment : segments_of(profile)) names.push_back(segment.block);
  std::erase(names, "");
  if (has_segments(profile)) {
    if (std::string list = numbered_blocks(names); !list.empty()) return list;
  }
  if (of_transformers && !has_segments(profile))
    return "model." + names.at(0).substr(0, names.at(0).rfind('.'));
  constexpr std::size_t kLineWidth = 74;
  std::vector<std::string> lines;
  for (auto name = names.rbegin(); name != names.rend(); ++name) {
    const std::string literal = block_literal(*name);
    if (lines.empty() || lines.back().size() + literal.size() > kLineWidth)
      lines.emplace_back("\n   ");
    lines.back() += " " + literal + ",";
  }
  return "map(model.get_submodule, [" + join(lines, "") + "\n])";
}

// Both types are written out, so that the code does not depend on a release's defaults.
std::string policy_code(const Sharding& sharding) {
  return fmt::format(
      "policy = MixedPrecisionPolicy(param_dtype={},\n"
      "                              reduce_dtype={})\n",
      torch_dtype(sharding.param_dtype), torch_dtype(sharding.reduce_dtype));
}

std::string compression_code(const Sharding& sharding) {
  return sharding.compressor == "none" ? "" : compressing_call(sharding.compressor) + "\n";
}

std::vector<std::string> micro_batch_lines(const Sharding& sharding) {
  std::vector<std::string> lines;
  if (!sharding.reshard_after_backward)
    lines.emplace_back("model.set_reshard_after_backward(last)");
  if (sharding.gradient_sync == GradientSync::kLast) {
    lines.emplace_back("model.set_requires_gradient_sync(last)");
  } else if (sharding.gradient_sync == GradientSync::kAllReduceLast) {
    lines.emplace_back("model.set_requires_all_reduce(last)");
  }
  return lines;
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

std::string checkpoint_lines(bool of_transformers) {
  if (!of_transformers) return "for block in blocks:\n    checkpoint(block)\n";
  return "if hasattr(model, \"activation_checkpointing_enable\"):\n"
         "    model.activation_checkpointing_enable()\n"
         "else:  # older releases of Transformers\n"
         "    model.gradient_checkpointing_enable({\"use_reentrant\": False})\n";
}

// Has one template for each framework. All functions return whole lines.
class FsdpScript {
 public:
  FsdpScript(const Profile& profile, const Sharding& sharding, bool of_transformers,
             Framework framework, const MemoryConfig& memory)
      : sharding_(sharding),
        memory_(memory),
        framework_(framework),
        of_transformers_(of_transformers),
        has_frozen_(std::ranges::any_of(
            profile.segments,
            [&](const ModelSegment& one) { return one.frozen_bytes(sharding.param_dtype) > 0; })),
        is_quantized_(std::ranges::any_of(profile.segments, &ModelSegment::quantized_bytes)),
        micro_batches_(profile.accumulation),
        blocks_(blocks_expression(profile, of_transformers)),
        loss_(of_transformers ? "model(**batch).loss" : "loss_of(model, batch)") {}

  [[nodiscard]] std::string text() const {
    switch (framework_) {
      case Framework::kTrainer:
        return imports() + trainer();
      case Framework::kAccelerate:
        return imports() + accelerate();
      case Framework::kLightning:
        return imports() + lightning();
      case Framework::kPytorch:
        break;
    }
    return imports() + pytorch();
  }

 private:
  [[nodiscard]] bool scales_loss() const { return sharding_.param_dtype == DType::kFloat16; }
  [[nodiscard]] bool has_master_weights() const {
    return memory_.sharded_weights() == DType::kFloat32;
  }
  // With mixed precision, Accelerate converts the weights to fp32.
  [[nodiscard]] bool mixes_precision() const {
    return sharding_.param_dtype != DType::kFloat32 && has_master_weights();
  }
  [[nodiscard]] bool syncs_each_batch() const {
    return micro_batches_ > 1 && sharding_.gradient_sync == GradientSync::kAlways;
  }

  [[nodiscard]] std::string imports() const {
    std::string code;
    if (framework_ == Framework::kPytorch && micro_batches_ > 1) code += "import itertools\n";
    if (sharding_.compressor != "none") code += "import mergewise\n";
    if (framework_ != Framework::kTrainer || has_frozen_) code += "import torch\n";
    if (sharding_.checkpointing && !of_transformers_) code += kImportCheckpoint;
    if (sharding_.replicas > 1 && rules_of(framework_).shards_with_accelerate)
      code += "from accelerate import ParallelismConfig\n";
    return code;
  }

  [[nodiscard]] std::string weights_code() const {
    if (!has_master_weights())
      return "model.bfloat16().train()  # lossy: small updates are rounded away\n";
    if (!has_frozen_) return "model.float().train()\n";
    return fmt::format(R"(for weight in model.train().parameters():
    if weight.is_floating_point():
        weight.data = weight.data.to(
            torch.float32 if weight.requires_grad else {})
)",
                       torch_dtype(sharding_.param_dtype));
  }

  // from_pretrained() gives a model in its checkpoint's type and in evaluation mode, which would
  // turn checkpointing off. Accelerate's own checkpointing would draw dropout's masks anew.
  [[nodiscard]] std::string model_code() const {
    std::string code = "\n" + (of_transformers_ ? software_comments(memory_) : "");
    if (is_quantized_) {
      code += fmt::format(
          "# Load the model quantized, and stored as FSDP needs it:\n# bnb_4bit_quant_storage={}\n",
          torch_dtype(sharding_.param_dtype));
    }
    code += weights_code();
    if (!of_transformers_ && mixes_precision()) {
      code +=
          fmt::format(R"(for name, buffer in model.named_buffers():  # Batch norm needs one type.
    if name.endswith(("running_mean", "running_var")):
        buffer.data = buffer.data.to({})
)",
                      torch_dtype(sharding_.param_dtype));
    }
    if (of_transformers_) code += "model.config.use_cache = False\n";
    if (!of_transformers_) code += fmt::format("blocks = list({})\n", blocks_);
    return sharding_.checkpointing ? code + checkpoint_lines(of_transformers_) : code;
  }

  // One tensor at a time goes to the GPU, since the whole model may not fit.
  [[nodiscard]] std::string fully_shard_code() const {
    const std::string shape =
        sharding_.replicas == 1
            ? fmt::format("({},)", sharding_.shard_ranks)
            : fmt::format("({}, {}),\n{:24}mesh_dim_names=(\"replicate\", \"shard\")",
                          sharding_.replicas, sharding_.shard_ranks, "");
    return fmt::format(R"(mesh = init_device_mesh("cuda", {})
# Unlike DDP, fully_shard does not broadcast rank 0's weights.
for tensor in (*model.parameters(), *model.buffers()):
    shared = tensor.detach().to("cuda").contiguous()
    torch.distributed.broadcast(shared, src=0)
    tensor.data = shared.to(tensor.device)
del tensor, shared
{}for block in {}:
    fully_shard(block, mesh=mesh, mp_policy=policy,
                reshard_after_forward={})
fully_shard(model, mesh=mesh, mp_policy=policy)
{})",
                       shape, policy_code(sharding_), of_transformers_ ? blocks_ : "blocks",
                       python_bool(sharding_.reshard_after_forward), compression_code(sharding_));
  }

  // The loop reads a step ahead, so that it knows the last micro-batch of a loader without a
  // length.
  [[nodiscard]] std::string pytorch() const {
    std::string code = fmt::format("{}{}{}optimizer = {}\n", kImportFsdp, model_code(),
                                   fully_shard_code(), kFusedAdam);
    if (scales_loss()) code += "scaler = torch.amp.GradScaler(\"cuda\")\n";
    const char* backward = scales_loss() ? "scaler.scale(loss).backward()" : "loss.backward()";
    if (micro_batches_ == 1) {
      code += fmt::format("\nfor batch in loader:\n    loss = {}\n    {}\n", loss_, backward);
    } else {
      std::vector<std::string> lines = micro_batch_lines(sharding_);
      if (!lines.empty()) lines.insert(lines.begin(), "last = index == len(step)");
      lines.insert(lines.end(), {fmt::format("loss = {} / len(step)", loss_), backward});
      code += fmt::format(R"(
batches = iter(loader)
while step := list(itertools.islice(batches, {})):
    for index, batch in enumerate(step, 1):
{})",
                          micro_batches_, indented_code(join(lines, "\n"), 8));
    }
    code += scales_loss() ? "    scaler.step(optimizer)\n    scaler.update()\n"
                          : "    optimizer.step()\n";
    return code + "    optimizer.zero_grad()\n";
  }

  // Trainer and Accelerate share these keys. Only cpu_ram_efficient_loading makes them broadcast.
  [[nodiscard]] std::string plugin_code(const char* head, std::vector<std::string> keys,
                                        const char* classes_key) const {
    if (!of_transformers_)
      keys.push_back(fmt::format("{}=[type(b).__name__ for b in blocks]", classes_key));
    keys.push_back(
        fmt::format("reshard_after_forward={}", python_bool(sharding_.reshard_after_forward)));
    keys.emplace_back("cpu_ram_efficient_loading=True");
    std::string code = model_code() +
                       "# cpu_ram_efficient_loading gives all ranks the weights of rank 0.\n" +
                       python_call(head, keys);
    if (sharding_.replicas == 1) return code;
    return code + fmt::format("mesh = ParallelismConfig(dp_replicate_size={}, dp_shard_size={})\n",
                              sharding_.replicas, sharding_.shard_ranks);
  }

  [[nodiscard]] std::string trainer() const {
    std::vector<std::string> arguments{"fsdp=True", "fsdp_config=fsdp"};
    if (sharding_.replicas > 1) arguments.emplace_back("parallelism_config=mesh");
    if (mixes_precision())
      arguments.push_back(fmt::format("{}=True", name_of(sharding_.param_dtype)));
    arguments.push_back(fmt::format("gradient_accumulation_steps={}", micro_batches_));
    if (syncs_each_batch()) {
      arguments.emplace_back(
          "accelerator_config={\n"
          "        \"gradient_accumulation_kwargs\": {\"sync_each_batch\": True}}");
    }
    return "from transformers import Trainer, TrainingArguments\n" +
           plugin_code("fsdp = dict", {"version=2"}, "transformer_layer_cls_to_wrap") +
           kKeepArguments + python_call("args = TrainingArguments", arguments) +
           "trainer = Trainer(model=model, args=args, train_dataset=dataset)\n" +
           compression_code(sharding_) + "trainer.train()\n";
  }

  [[nodiscard]] std::string accelerate() const {
    std::vector<std::string> arguments{"fsdp_plugin=fsdp"};
    if (sharding_.replicas > 1) arguments.emplace_back("parallelism_config=mesh");
    if (mixes_precision())
      arguments.push_back(fmt::format("mixed_precision=\"{}\"", name_of(sharding_.param_dtype)));
    arguments.push_back(
        syncs_each_batch()
            ? fmt::format("gradient_accumulation_plugin=GradientAccumulationPlugin(\n"
                          "        num_steps={}, sync_each_batch=True)",
                          micro_batches_)
            : fmt::format("gradient_accumulation_steps={}", micro_batches_));
    const std::string plugin =
        plugin_code("fsdp = FullyShardedDataParallelPlugin",
                    {"fsdp_version=2", "auto_wrap_policy=\"transformer_based_wrap\"",
                     "mixed_precision_policy=policy"},
                    "transformer_cls_names_to_wrap");
    return fmt::format(
        R"(from accelerate import Accelerator, FullyShardedDataParallelPlugin
{}from torch.distributed.fsdp import MixedPrecisionPolicy

{}{}{}optimizer = {}
model, optimizer, loader = accelerator.prepare(model, optimizer, loader)
{}
for batch in loader:
    with accelerator.accumulate(model):
        accelerator.backward({})
        optimizer.step()
        optimizer.zero_grad()
)",
        syncs_each_batch() ? "from accelerate.utils import GradientAccumulationPlugin\n" : "",
        policy_code(sharding_), plugin, python_call("accelerator = Accelerator", arguments),
        kFusedAdam, compression_code(sharding_), loss_);
  }

  // FSDPStrategy is FSDP1. ModelParallelStrategy takes a loss scale only as a plugin.
  [[nodiscard]] std::string lightning() const {
    std::vector<std::string> arguments{"strategy=strategy",
                                       fmt::format("accumulate_grad_batches={}", micro_batches_)};
    if (scales_loss())
      arguments.emplace_back(R"(plugins=L.pytorch.plugins.MixedPrecision("16-mixed", "cuda"))");
    return fmt::format(
        R"(import lightning as L
from lightning.pytorch.strategies import ModelParallelStrategy
{}{}
class Sharded(L.LightningModule):
    def configure_model(self):
        if hasattr(self, "model"):
            return
        self.model = model
{}
    def training_step(self, batch):
        return {}

    def configure_optimizers(self):
        return {}

{}# Keep your other arguments, such as num_nodes.
{}trainer.fit(Sharded(), loader)
)",
        kImportFsdp, model_code(), indented_code(fully_shard_code(), 8), loss_, kFusedAdam,
        python_call(
            "strategy = ModelParallelStrategy",
            {fmt::format("data_parallel_size={}", sharding_.replicas * sharding_.shard_ranks),
             "tensor_parallel_size=1"}),
        python_call("trainer = L.Trainer", arguments));
  }

  const Sharding& sharding_;
  const MemoryConfig& memory_;
  Framework framework_;
  bool of_transformers_;
  bool has_frozen_;
  bool is_quantized_;
  int micro_batches_;
  std::string blocks_;
  std::string loss_;
};

std::string without_last_newline(std::string code) {
  if (code.ends_with('\n')) code.pop_back();
  return code;
}

}  // namespace

std::string fsdp_code(const Profile& profile, const Sharding& sharding, bool of_transformers,
                      Framework framework, const MemoryConfig& memory) {
  return without_last_newline(
      FsdpScript(profile, sharding, of_transformers, framework, memory).text());
}

std::string checkpointing_code(const Profile& profile, bool of_transformers) {
  if (of_transformers) return "model.train().config.use_cache = False\n" + checkpoint_lines(true);
  return fmt::format("{}blocks = list({})\n{}", kImportCheckpoint,
                     blocks_expression(profile, false), checkpoint_lines(false));
}

std::string fsdp_change_code(const Sharding& from, const Sharding& to, Framework framework) {
  const bool has_keys = rules_of(framework).shards_with_accelerate;
  const bool is_trainer = framework == Framework::kTrainer;
  std::string code = framework == Framework::kLightning ? "# In configure_model():\n" : "";
  if (to.reduce_dtype != from.reduce_dtype) {
    code += has_keys ? "# Pass this to the FSDP plugin as mixed_precision_policy:\n"
                     : "# Pass this to each fully_shard() as mp_policy:\n";
    code += policy_code(to);
  }
  if (to.reshard_after_forward != from.reshard_after_forward) {
    if (has_keys) code += is_trainer ? "# In fsdp_config:\n" : "# In the FSDP plugin:\n";
    code += has_keys ? "reshard_after_forward=False\n" : "model.set_reshard_after_forward(False)\n";
  }
  if (to.compressor != from.compressor) code += compression_code(to);
  const std::vector<std::string> each = micro_batch_lines(to);
  if (each == micro_batch_lines(from)) return without_last_newline(code);
  if (!has_keys)
    return code + "# Before each micro-batch, where `last` marks the last one of a step:\n" +
           join(each, "\n");
  return code +
         (is_trainer ? "# In gradient_accumulation_kwargs of accelerator_config:\n"
                     : "# In GradientAccumulationPlugin, with accelerator.accumulate(model):\n") +
         "sync_each_batch=False";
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
