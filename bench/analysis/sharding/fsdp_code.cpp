// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/sharding/fsdp_code.hpp"

#include "bench/analysis/advice/training_code.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <sstream>

namespace mergewise {
namespace {

// On a GPU, the default implementation would need another 4 bytes for each sharded parameter.
constexpr const char* kFusedAdam = "torch.optim.AdamW(model.parameters(), lr=2e-5, fused=True)";
// Lightning refuses to clip the scaled gradients of a fused optimizer.
constexpr const char* kPlainAdam = "torch.optim.AdamW(model.parameters(), lr=2e-5, foreach=False)";
// Without the plugin, Accelerate rejects a sharded model. With it, it leaves such a model alone.
constexpr const char* kBarePlugin =
    "# The FSDP plugin only clips and saves. Its sharding keys do not apply.\n";

std::string indented_code(const std::string& code, std::size_t blanks) {
  std::istringstream lines(code);
  std::string text;
  for (std::string line; std::getline(lines, line);)
    text += std::string(line.empty() ? 0 : blanks, ' ') + line + "\n";
  return text;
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

// Puts each framework's lines around the sharding block. All functions return whole lines.
class FsdpScript {
 public:
  FsdpScript(const ShardedModel& model, const Sharding& sharding)
      : model_(model),
        sharding_(sharding),
        micro_batches_(model.profile.accumulation),
        imports_(sharding_imports(model, sharding)),
        block_(sharding_block(model, sharding)) {}

  [[nodiscard]] std::string text(Framework framework) const {
    switch (framework) {
      case Framework::kTrainer:
        return imports_ + trainer();
      case Framework::kAccelerate:
        return imports_ + accelerate();
      case Framework::kLightning:
        return imports_ + lightning();
      case Framework::kPytorch:
        break;
    }
    return (micro_batches_ > 1 ? "import itertools\n" : "") + imports_ + pytorch();
  }

 private:
  [[nodiscard]] bool scales_loss() const { return sharding_.param_dtype == DType::kFloat16; }
  [[nodiscard]] bool mixes_precision() const {
    return sharding_.param_dtype != DType::kFloat32 &&
           model_.memory.sharded_weights() == DType::kFloat32;
  }
  [[nodiscard]] bool syncs_each_batch() const {
    return micro_batches_ > 1 && sharding_.gradient_sync == GradientSync::kAlways;
  }

  // A loss that is computed outside the model needs autocast too.
  [[nodiscard]] std::string loss_code(const std::string& head, const std::string& tail = "") const {
    if (model_.of_transformers) return head + "model(**batch).loss" + tail + "\n";
    const std::string autocast = autocast_call(sharding_);
    return (autocast.empty() ? "" : "with " + autocast + ":\n    ") + head +
           "loss_of(model, batch)" + tail + "\n";
  }

  // The loop reads a step ahead, so that it knows the last micro-batch of a loader without a
  // length.
  [[nodiscard]] std::string pytorch() const {
    std::string code = fmt::format("\n{}optimizer = {}\n", block_, kFusedAdam);
    if (scales_loss()) code += "scaler = torch.amp.GradScaler(\"cuda\")\n";
    const char* backward = scales_loss() ? "scaler.scale(loss).backward()" : "loss.backward()";
    if (micro_batches_ == 1) {
      code += "\nfor batch in loader:\n" + indented_code(loss_code("loss = ") + backward, 4);
    } else {
      std::vector<std::string> lines = micro_batch_lines(sharding_);
      if (!lines.empty()) lines.insert(lines.begin(), "last = index == len(step)");
      lines.push_back(loss_code("loss = ", " / len(step)") + backward);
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

  // TrainingArguments and Accelerator start the process group, so they come before the block.
  [[nodiscard]] std::string trainer() const {
    std::vector<std::string> arguments{"fsdp=True", "fsdp_config={\"version\": 2}"};
    if (mixes_precision())
      arguments.push_back(fmt::format("{}=True", name_of(sharding_.param_dtype)));
    arguments.push_back(fmt::format("gradient_accumulation_steps={}", micro_batches_));
    if (syncs_each_batch()) {
      arguments.emplace_back(
          "accelerator_config={\n"
          "        \"gradient_accumulation_kwargs\": {\"sync_each_batch\": True}}");
    }
    return fmt::format(R"(from transformers import Trainer, TrainingArguments

{}{}{}{}trainer = Trainer(model=model, args=args, train_dataset=dataset)
trainer.train()
)",
                       kBarePlugin, kKeepArguments,
                       python_call("args = TrainingArguments", arguments), block_);
  }

  [[nodiscard]] std::string accelerate() const {
    std::vector<std::string> arguments{
        "fsdp_plugin=FullyShardedDataParallelPlugin(fsdp_version=2)"};
    if (mixes_precision())
      arguments.push_back(fmt::format("mixed_precision=\"{}\"", name_of(sharding_.param_dtype)));
    arguments.push_back(
        syncs_each_batch()
            ? fmt::format("gradient_accumulation_plugin=GradientAccumulationPlugin(\n"
                          "        num_steps={}, sync_each_batch=True)",
                          micro_batches_)
            : fmt::format("gradient_accumulation_steps={}", micro_batches_));
    return fmt::format(
        R"(from accelerate import Accelerator, FullyShardedDataParallelPlugin
{}
{}{}{}optimizer = {}
model, optimizer, loader = accelerator.prepare(model, optimizer, loader)

for batch in loader:
    with accelerator.accumulate(model):
{}        accelerator.backward(loss)
        optimizer.step()
        optimizer.zero_grad()
)",
        syncs_each_batch() ? "from accelerate.utils import GradientAccumulationPlugin\n" : "",
        kBarePlugin, python_call("accelerator = Accelerator", arguments), block_, kFusedAdam,
        indented_code(loss_code("loss = "), 8));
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

class Sharded(L.LightningModule):
    def configure_model(self):
        if hasattr(self, "model"):
            return
        self.model = model
{}
    def training_step(self, batch):
{}
    def configure_optimizers(self):
        return {}

{}# Keep your other arguments, such as num_nodes.
{}trainer.fit(Sharded(), loader)
)",
        indented_code(block_, 8), indented_code(loss_code("return "), 8),
        scales_loss() ? kPlainAdam : kFusedAdam,
        python_call(
            "strategy = ModelParallelStrategy",
            {fmt::format("data_parallel_size={}", sharding_.replicas * sharding_.shard_ranks),
             "tensor_parallel_size=1"}),
        python_call("trainer = L.Trainer", arguments));
  }

  const ShardedModel& model_;
  const Sharding& sharding_;
  int micro_batches_;
  std::string imports_;
  std::string block_;
};

std::string without_last_newline(std::string code) {
  if (code.ends_with('\n')) code.pop_back();
  return code;
}

}  // namespace

std::string fsdp_code(const ShardedModel& model, const Sharding& sharding, Framework framework) {
  return without_last_newline(FsdpScript(model, sharding).text(framework));
}

std::string fsdp_change_code(const Sharding& from, const Sharding& to, Framework framework) {
  const bool has_keys = rules_of(framework).shards_with_accelerate;
  const bool is_trainer = framework == Framework::kTrainer;
  std::string code = framework == Framework::kLightning ? "# In configure_model():\n" : "";
  if (to.reduce_dtype != from.reduce_dtype) {
    code += has_keys ? "# Pass this to the FSDP plugin as mixed_precision_policy:\n"
                     : "# Pass this to each fully_shard() as mp_policy:\n";
    code += policy_code(to, true);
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
