// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/sharding/fsdp_code.hpp"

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

// Returns an expression for the blocks' modules. A user's names appear only in string literals.
std::string blocks_expression(const Profile& profile, bool of_transformers) {
  std::vector<std::string> names =
      find_block_names(profile.tensors, find_block_ends(profile.tensors));
  std::erase(names, "");
  if (of_transformers) return "model." + names.at(0).substr(0, names.at(0).rfind('.'));
  constexpr std::size_t kLineWidth = 74;
  std::vector<std::string> lines;
  for (auto name = names.rbegin(); name != names.rend(); ++name) {
    const std::string literal =
        nlohmann::json(*name).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    if (lines.empty() || lines.back().size() + literal.size() > kLineWidth)
      lines.emplace_back("\n   ");
    lines.back() += " " + literal + ",";
  }
  return "map(model.get_submodule, [" + join(lines, "") + "\n])";
}

// Both types are written out, so that the code does not depend on a release's defaults.
std::string setup_code(const Profile& profile, const Sharding& sharding, bool of_transformers) {
  const bool compresses = sharding.compressor != "none";
  std::string code = compresses ? "import mergewise\n" : "";
  const bool wraps_blocks = sharding.checkpointing && !of_transformers;
  code += "import torch\n";
  if (wraps_blocks) code += "from torch.distributed._composable import checkpoint\n";
  code +=
      "from torch.distributed.device_mesh import init_device_mesh\n"
      "from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard\n\n";
  code += sharding.replicas == 1
              ? fmt::format("mesh = init_device_mesh(\"cuda\", ({},))\n", sharding.shard_ranks)
              : fmt::format(
                    "mesh = init_device_mesh(\"cuda\", ({}, {}),\n"
                    "                        mesh_dim_names=(\"replicate\", "
                    "\"shard\"))\n",
                    sharding.replicas, sharding.shard_ranks);
  code += fmt::format(
      "policy = MixedPrecisionPolicy(param_dtype={},\n"
      "                              reduce_dtype={})\n",
      torch_dtype(sharding.param_dtype), torch_dtype(sharding.reduce_dtype));
  // from_pretrained() gives a model in its checkpoint's type and in evaluation mode, which would
  // turn checkpointing off.
  code += "model.float().train()\n";
  if (of_transformers) code += "model.config.use_cache = False\n";
  if (sharding.checkpointing && of_transformers)
    code += "model.gradient_checkpointing_enable({\"use_reentrant\": False})\n";
  code += fmt::format(
      "for block in {}:\n{}"
      "    fully_shard(block, mesh=mesh, mp_policy=policy,\n"
      "                reshard_after_forward={})\n"
      "fully_shard(model, mesh=mesh, mp_policy=policy)\n",
      blocks_expression(profile, of_transformers), wraps_blocks ? "    checkpoint(block)\n" : "",
      sharding.reshard_after_forward ? "True" : "False");
  if (compresses)
    code += fmt::format("mergewise.compress_gradients(model, \"{}\")\n", sharding.compressor);
  // On a GPU, the default implementation would need another 4 bytes for each sharded parameter.
  return code + "optimizer = torch.optim.AdamW(model.parameters(), lr=2e-5, fused=True)\n";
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

std::string loop_code(int micro_batches, const Sharding& sharding, bool of_transformers) {
  const bool scales = sharding.param_dtype == DType::kFloat16;
  std::string code = scales ? "scaler = torch.amp.GradScaler(\"cuda\")\n\n" : "\n";
  std::string loss = of_transformers ? "model(**batch).loss" : "loss_of(model, batch)";
  if (micro_batches == 1) {
    code += "for batch in loader:\n";
  } else {
    code += fmt::format("for index, batch in enumerate(loader, 1):\n    last = index % {} == 0\n",
                        micro_batches);
    loss += fmt::format(" / {}", micro_batches);
    for (const std::string& line : micro_batch_lines(sharding)) code += "    " + line + "\n";
  }
  code += fmt::format("    loss = {}\n    {}.backward()\n", loss,
                      scales ? "scaler.scale(loss)" : "loss");
  if (micro_batches > 1) code += "    if last:\n";
  const std::string indent(micro_batches > 1 ? 8 : 4, ' ');
  code += scales ? fmt::format("{0}scaler.step(optimizer)\n{0}scaler.update()\n", indent)
                 : indent + "optimizer.step()\n";
  return code + indent + "optimizer.zero_grad()";
}

}  // namespace

std::string fsdp_code(const Profile& profile, const Sharding& sharding, bool of_transformers) {
  return setup_code(profile, sharding, of_transformers) +
         loop_code(profile.accumulation, sharding, of_transformers);
}

std::string fsdp_change_code(const Sharding& from, const Sharding& to) {
  std::vector<std::string> lines;
  if (to.reduce_dtype != from.reduce_dtype) {
    lines.emplace_back("# Pass this to each fully_shard() as mp_policy:");
    lines.push_back(fmt::format("policy = MixedPrecisionPolicy(param_dtype={}, reduce_dtype={})",
                                torch_dtype(to.param_dtype), torch_dtype(to.reduce_dtype)));
  }
  if (to.reshard_after_forward != from.reshard_after_forward)
    lines.emplace_back("model.set_reshard_after_forward(False)");
  if (to.compressor != from.compressor)
    lines.push_back(fmt::format("mergewise.compress_gradients(model, \"{}\")", to.compressor));
  if (const auto each = micro_batch_lines(to); each != micro_batch_lines(from)) {
    lines.emplace_back("# Before each micro-batch, where `last` marks the last one of a step:");
    lines.insert(lines.end(), each.begin(), each.end());
  }
  return join(lines, "\n");
}

}  // namespace mergewise
