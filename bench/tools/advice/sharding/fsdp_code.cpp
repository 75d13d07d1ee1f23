// SPDX-License-Identifier: Apache-2.0
// tests/torch/test_printed_code.py trains each class of the list with this code.
#include "bench/tools/advice/sharding/fsdp_code.hpp"

#include "bench/core/text.hpp"
#include "bench/tools/advice/sharding/fsdp_settings.hpp"
#include "bench/tools/advice/training_code.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <sstream>

namespace mergewise {
namespace {

constexpr std::string_view kGpt2Class = "GPT2LMHeadModel";
// Every step of these uses all their weights, inside forward(), and none needs weights in fp32.
constexpr std::array<std::string_view, 8> kVouchedClasses{
    "LlamaForCausalLM", "MistralForCausalLM", "Qwen2ForCausalLM",  "Qwen3ForCausalLM",
    "GemmaForCausalLM", "Gemma2ForCausalLM",  "Gemma3ForCausalLM", kGpt2Class};

// On a GPU, the default implementation would need another 4 bytes for each sharded parameter.
constexpr const char* kFusedAdam = "torch.optim.AdamW(model.parameters(), lr=2e-5, fused=True)";
// Lightning refuses to clip the scaled gradients of a fused optimizer.
constexpr const char* kPlainAdam = "torch.optim.AdamW(model.parameters(), lr=2e-5, foreach=False)";

std::string indented_code(const std::string& code, std::size_t blanks) {
  std::istringstream lines(code);
  std::string text;
  for (std::string line; std::getline(lines, line);) text += std::string(blanks, ' ') + line + "\n";
  return text;
}

// As a comment, the warning stays with the pasted loop, to which an evaluation is added later.
std::string evaluation_warning() { return fmt::format("# {}\n", kNoEvaluationInsideStep); }

// All functions return whole lines.
class FsdpScript {
 public:
  FsdpScript(const ShardedModel& model, const Sharding& sharding)
      : model_(model), sharding_(sharding), micro_batches_(model.profile.accumulation) {}

  [[nodiscard]] std::string text(Framework framework) const {
    switch (framework) {
      case Framework::kTrainer:
        return trainer();
      case Framework::kAccelerate:
        return accelerate();
      case Framework::kLightning:
        return lightning();
      case Framework::kPytorch:
        break;
    }
    return pytorch();
  }

 private:
  [[nodiscard]] bool scales_loss() const { return sharding_.param_dtype == DType::kFloat16; }
  [[nodiscard]] bool compresses() const { return sharding_.compressor != "none"; }
  [[nodiscard]] bool syncs_each_batch() const {
    return micro_batches_ > 1 && sharding_.gradient_sync == GradientSync::kAlways;
  }

  // Under peft's wrapper, `model.model` is the whole language model.
  [[nodiscard]] const char* decoder() const {
    if (model_.architecture == kGpt2Class) return "model.transformer";
    return model_.has_lora ? "model.get_decoder()" : "model.model";
  }

  // from_pretrained() gives a model in evaluation mode, in which checkpointing is off. peft's
  // wrapper around it is in training mode all the same. Checkpointing also turns the cache off.
  [[nodiscard]] std::string preparation() const {
    return fmt::format(
        "if not {}.training:\n    model.train()\n{}\n", model_.has_lora ? decoder() : "model",
        sharding_.checkpointing
            ? "model.activation_checkpointing_enable()  # or gradient_checkpointing_enable()"
            : "model.config.use_cache = False");
  }

  // peft's generate() bypasses the forward() of its wrapper, which gathers the root's weights.
  [[nodiscard]] std::string after_sharding() const {
    std::string code = model_.has_lora ? "register_fsdp_forward_method(model, \"generate\")\n" : "";
    return compresses() ? code + compressing_call(sharding_.compressor) + "\n" : code;
  }

  [[nodiscard]] std::string torch_imports() const {
    return fmt::format(R"({}import torch
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard
{}from torch.distributed.tensor import DTensor
)",
                       compresses() ? "import mergewise\n" : "", generate_import());
  }

  [[nodiscard]] const char* generate_import() const {
    return model_.has_lora ? "from torch.distributed.fsdp import register_fsdp_forward_method\n"
                           : "";
  }

  // Only one unit at a time is whole on the GPU, and the host gets no copy in fp32. Converting a
  // weight's own layer keeps it tied, and leaves the frozen layers and the buffers as they are.
  [[nodiscard]] std::string sharding_calls() const {
    return fmt::format(
        R"({}mesh = {}
policy = {}
for unit in [*{}.{}, model]:
    for name, weight in unit.to("cuda").named_parameters():
        if not isinstance(weight, DTensor):  # It is not sharded yet.
            torch.distributed.broadcast(weight.detach(), src=0)
            if weight.requires_grad:
                unit.get_submodule(name.rpartition(".")[0]).{}
    fully_shard(unit, mesh=mesh, mp_policy=policy{})
{})",
        preparation(), mesh_call(sharding_), policy_call(sharding_), decoder(),
        model_.architecture == kGpt2Class ? "h" : "layers",
        model_.weights == DType::kFloat32 ? "float()" : "bfloat16()  # lossy",
        sharding_.reshard_after_forward ? "" : ", reshard_after_forward=False", after_sharding());
  }

  // The loop reads a step ahead, so that it knows the last micro-batch of a loader without a
  // length.
  [[nodiscard]] std::string pytorch() const {
    const bool accumulates = micro_batches_ > 1;
    std::string code =
        fmt::format("{}{}\n{}optimizer = {}\n", accumulates ? "import itertools\n" : "",
                    torch_imports(), sharding_calls(), kFusedAdam);
    if (scales_loss()) code += "scaler = torch.amp.GradScaler(\"cuda\")\n";
    std::string loss = accumulates ? "(model(**batch).loss / len(step))" : "model(**batch).loss";
    if (scales_loss()) loss = accumulates ? "scaler.scale" + loss : "scaler.scale(" + loss + ")";
    code += "\n" + evaluation_warning();
    if (accumulates) {
      std::vector<std::string> lines = micro_batch_calls(sharding_, "index == len(step)");
      lines.push_back(loss + ".backward()");
      code += fmt::format(R"(batches = iter(loader)
while step := list(itertools.islice(batches, {})):
    for index, batch in enumerate(step, 1):
{})",
                          micro_batches_, indented_code(join(lines, "\n"), 8));
    } else {
      code += fmt::format("for batch in loader:\n    {}.backward()\n", loss);
    }
    code += scales_loss() ? "    scaler.step(optimizer)\n    scaler.update()\n"
                          : "    optimizer.step()\n";
    return code + "    optimizer.zero_grad()\n";
  }

  // With cpu_ram_efficient_loading, only rank 0 converts the weights to fp32, and it sends them to
  // the others. Both frameworks use the checkpointing of Transformers, because that of the FSDP
  // plugin draws other masks for dropout in its second forward pass.
  [[nodiscard]] std::string trainer() const {
    std::vector<std::string> arguments{
        "fsdp=True",
        fmt::format(R"(fsdp_config={{"version": 2, "cpu_ram_efficient_loading": True{}}})",
                    sharding_.reshard_after_forward
                        ? ""
                        : ",\n                 \"reshard_after_forward\": False")};
    if (sharding_.replicas > 1) arguments.push_back(replicas_argument(sharding_));
    arguments.push_back(fmt::format("{}=True", name_of(sharding_.param_dtype)));
    if (sharding_.checkpointing) arguments.emplace_back("activation_checkpointing=True");
    arguments.push_back(fmt::format("gradient_accumulation_steps={}", micro_batches_));
    if (syncs_each_batch()) {
      arguments.emplace_back(
          R"(accelerator_config={"gradient_accumulation_kwargs": {"sync_each_batch": True}})");
    }
    return fmt::format(
        R"({}{}from transformers import Trainer, TrainingArguments

{}{}trainer = Trainer(model=model, args=args, train_dataset=dataset)
{}{}trainer.train()
)",
        sharding_.replicas > 1 ? "from accelerate import ParallelismConfig\n" : "",
        compresses() ? "from mergewise_torch.callbacks.trainer import CompressCallback\n" : "",
        kKeepArguments, python_call("args = TrainingArguments", arguments),
        compresses() ? fmt::format("trainer.add_callback(CompressCallback(trainer, \"{}\"))\n",
                                   sharding_.compressor)
                     : "",
        evaluation_warning());
  }

  [[nodiscard]] std::string accelerate() const {
    const std::vector<std::string> keys{
        "fsdp_version=2", "auto_wrap_policy=\"transformer_based_wrap\"",
        fmt::format("cpu_ram_efficient_loading=True, reshard_after_forward={}",
                    sharding_.reshard_after_forward ? "True" : "False"),
        "mixed_precision_policy=policy"};
    std::vector<std::string> arguments{
        fmt::format("fsdp_plugin=plugin, mixed_precision=\"{}\"", name_of(sharding_.param_dtype))};
    if (sharding_.replicas > 1) arguments.push_back(replicas_argument(sharding_));
    arguments.push_back(
        syncs_each_batch()
            ? fmt::format("gradient_accumulation_plugin=GradientAccumulationPlugin(\n"
                          "        num_steps={}, sync_each_batch=True)",
                          micro_batches_)
            : fmt::format("gradient_accumulation_steps={}", micro_batches_));
    return fmt::format(
        R"({}import torch
from accelerate import Accelerator, FullyShardedDataParallelPlugin{}
{}from torch.distributed.fsdp import MixedPrecisionPolicy
{}
{}policy = {}
{}{}optimizer = {}
model, optimizer, loader = accelerator.prepare(model, optimizer, loader)
{}
{}for batch in loader:
    with accelerator.accumulate(model):
        accelerator.backward(model(**batch).loss)
        optimizer.step()
        optimizer.zero_grad()
)",
        compresses() ? "import mergewise\n" : "",
        sharding_.replicas > 1 ? ", ParallelismConfig" : "",
        syncs_each_batch() ? "from accelerate.utils import GradientAccumulationPlugin\n" : "",
        generate_import(), preparation(), policy_call(sharding_),
        python_call("plugin = FullyShardedDataParallelPlugin", keys),
        python_call("accelerator = Accelerator", arguments), kFusedAdam, after_sharding(),
        evaluation_warning());
  }

  // FSDPStrategy is FSDP1. ModelParallelStrategy takes a loss scale only as a plugin.
  [[nodiscard]] std::string lightning() const {
    return fmt::format(
        R"(import lightning as L
{}from lightning.pytorch.strategies import ModelParallelStrategy

class Sharded(L.LightningModule):
    def configure_model(self):
        if not hasattr(self, "model"):
            self.model = model
{}
    def training_step(self, batch):
        return model(**batch).loss

    def configure_optimizers(self):
        return {}

strategy = ModelParallelStrategy(data_parallel_size={}, tensor_parallel_size=1)
trainer = L.Trainer(strategy=strategy, accumulate_grad_batches={}{})  # Add num_nodes.
{}trainer.fit(Sharded(), loader)
)",
        torch_imports(), indented_code(sharding_calls(), 12),
        scales_loss() ? kPlainAdam : kFusedAdam, sharding_.replicas * sharding_.shard_ranks,
        micro_batches_,
        scales_loss() ? R"(, plugins=L.pytorch.plugins.MixedPrecision("16-mixed", "cuda"))" : "",
        evaluation_warning());
  }

  const ShardedModel& model_;
  const Sharding& sharding_;
  int micro_batches_;
};

}  // namespace

std::string why_no_fsdp_code(const ShardedModel& model, const Sharding& sharding,
                             Framework framework) {
  if (!std::ranges::contains(kVouchedClasses, model.architecture))
    return "it is tested only for Llama, Mistral, Qwen, Gemma and GPT-2 of Transformers";
  if (std::ranges::any_of(model.profile.segments, &ModelSegment::quantized_bytes))
    return "it is not tested with quantized weights";
  if (model.adapts_tied_weight) return "it fails with LoRA on a tied head or embedding";
  const FrameworkRules& rules = rules_of(framework);
  if (rules.shards_with_accelerate &&
      (sharding.param_dtype == DType::kFloat32 || model.weights != DType::kFloat32))
    return fmt::format("{} sets the weights' type only under mixed precision", rules.name);
  return "";
}

std::string fsdp_code(const ShardedModel& model, const Sharding& sharding, Framework framework) {
  std::string code = FsdpScript(model, sharding).text(framework);
  code.pop_back();
  return code;
}

std::vector<std::string> fsdp_code_notes(const ShardedModel& model, Framework framework) {
  std::vector<std::string> notes;
  if (framework == Framework::kTrainer) {
    notes = {"Call `trainer.evaluate()` only after `trainer.train()` has made the optimizer.",
             "To save, call `trainer.save_model()` on all ranks."};
  } else {
    notes = {"Make the optimizer before any evaluation, or it misses the embedding and head."};
    notes.emplace_back(
        framework == Framework::kPytorch
            ? "To save, call `save(get_model_state_dict(model), checkpoint_id=DIR)` of "
              "`torch.distributed.checkpoint` on all ranks."
            : fmt::format("To save, call `{}(DIR)` on all ranks.",
                          framework == Framework::kAccelerate ? "accelerator.save_state"
                                                              : "trainer.save_checkpoint"));
  }
  if (!model.has_lora) return notes;
  notes.emplace_back(
      "The code is not tested with `modules_to_save`, so leave that out of your LoraConfig.");
  notes.emplace_back(
      "The first forward pass must use the adapters, so run one before any under "
      "`disable_adapter()`.");
  return notes;
}

}  // namespace mergewise
