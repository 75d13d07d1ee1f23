// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/workload_overrides.hpp"

#include "bench/config/grad_dtype.hpp"
#include "bench/core/error.hpp"
#include "bench/plan/blocks.hpp"
#include "bench/strategies/deepspeed.hpp"
#include "bench/strategies/registry.hpp"
#include "workloads/segments.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

std::optional<CostModel> cost_of(const std::optional<Node>& node) {
  if (!node) return std::nullopt;
  return cost_model_from(*node);
}

void apply(const GivenCosts& costs, Profile& profile) {
  for (const auto& [id, cost] : costs.compressors) profile.compressors[id] = cost;
  if (costs.pack) profile.pack = *costs.pack;
  if (costs.unpack) profile.unpack = *costs.unpack;
  if (costs.update) profile.update = *costs.update;
}

// Converts the tensor sizes to another gradient data type.
void change_dtype(Profile& profile, DType dtype, const SimulateConfig& config, const char* key) {
  const Bytes old_size = size_of(profile.grad_dtype);
  profile.grad_dtype = dtype;
  const Bytes new_size = size_of(profile.grad_dtype);
  for (ProfileTensor& tensor : profile.tensors) {
    if (tensor.bytes % old_size != 0) {
      fail_at_entry(
          config, key, 0,
          fmt::format("workload '{}': tensor '{}' has {} bytes, which are no whole elements of {}: "
                      "it cannot be turned into {}",
                      profile.name, tensor.name, tensor.bytes, old_size,
                      name_of(profile.grad_dtype)));
    }
    tensor.bytes = tensor.bytes / old_size * new_size;
  }
}

// DeepSpeed reduces in the type that it computes in, unless `communication_data_type` is set. All
// strategies of a job send the same gradients, so beside others it only gets a note.
void apply_deepspeeds_dtype(const SimulateConfig& config, SimulatedWorkload& workload,
                            Simulation& simulation) {
  const auto entries = std::ranges::count(config.strategies, Deepspeed().id(), &ChoiceConfig::id);
  const DType computed = workload.profile.param_dtype.value_or(DType::kFloat32);
  if (entries == 0 || config.grad_dtype || config.predicts_replay() || !workload.model ||
      size_of(computed) >= size_of(workload.profile.grad_dtype))
    return;
  const bool compresses = std::ranges::any_of(
      config.compressors, [](const ChoiceConfig& one) { return one.id != "none"; });
  if (entries == std::ssize(config.strategies) && !compresses) {
    change_dtype(workload.profile, computed, config, "strategies");
  } else if (config.strategies.size() < strategy_ids().size()) {
    simulation.notes.push_back(
        fmt::format("workload '{}': deepspeed reduces fp32 gradients here, but its default "
                    "`communication_data_type` is {}: name it "
                    "alone to predict that",
                    workload.profile.name, name_of(computed)));
  }
}

void apply_memory(const SimulateConfig& config, SimulatedWorkload& workload,
                  Simulation& simulation) {
  const MemoryConfig& memory = workload.memory = config.memory;
  const auto note = [&](const std::string& text) {
    simulation.notes.push_back(fmt::format("workload '{}' {}", workload.profile.name, text));
  };
  if (memory.weight_dtype == DType::kBfloat16) {
    // A gradient has the type of its weight.
    if (!config.grad_dtype) change_dtype(workload.profile, DType::kBfloat16, config, "memory");
    if (!workload.arithmetic.empty() && workload.arithmetic != "bf16")
      note("computes in " + workload.arithmetic + ", which is unusual with bf16 weights");
  }
  if (memory.frozen_bits &&
      !(workload.model &&
        quantize_frozen(workload.profile.segments, *workload.model, *memory.frozen_bits))) {
    throw InputError(
        fmt::format("workload '{}' has no frozen linear layers to store in {} bits: add --lora, or "
                    "leave out --frozen-bits",
                    workload.profile.name, *memory.frozen_bits));
  }
  if ((memory.loss || memory.attention) && !workload.is_language_model())
    note(
        "is not known as a language model, so the loss and the attention do not change its memory");
  const auto has_gpu = [](const SimulatedNetwork& network) { return network.kernels.has_value(); };
  if (memory.gpu_bytes && !workload.kernels && std::ranges::none_of(simulation.networks, has_gpu)) {
    throw InputError(fmt::format(
        "workload '{}' has a size of GPU memory, but no GPU: name one with --gpu or `accelerators`",
        workload.profile.name));
  }
}

void apply_checkpointing(SimulatedWorkload& workload, Simulation& simulation) {
  workload.profile.checkpointing = true;
  if (std::ranges::all_of(segments_of(workload.profile), &std::string::empty, &ModelSegment::block))
    simulation.notes.push_back(
        fmt::format("workload '{}' has no repeated blocks, so checkpointing changes nothing",
                    workload.profile.name));
}

}  // namespace

GivenCosts given_costs(const SimulateConfig& config) {
  GivenCosts costs;
  if (config.compressor_costs) costs.compressors = compressor_costs_from(*config.compressor_costs);
  for (const auto& [id, cost] : costs.compressors) {
    if (!cost.rounds || config.uses_own_costs()) continue;
    config.compressor_costs->fail(fmt::format(
        "the `rounds` of '{}' would be the same on every cluster, expected only the costs of its "
        "kernels: `compress`, `reduce` and `decompress`",
        id));
  }
  costs.pack = cost_of(config.pack);
  costs.unpack = cost_of(config.unpack);
  costs.update = cost_of(config.update);
  return costs;
}

void apply_config(const SimulateConfig& config, const GivenCosts& costs, SimulatedWorkload& loaded,
                  Simulation& noted) {
  apply(costs, loaded.profile);
  if (config.grad_dtype)
    change_dtype(loaded.profile, grad_dtypes().at(*config.grad_dtype), config, "grad_dtype");
  apply_memory(config, loaded, noted);
  apply_deepspeeds_dtype(config, loaded, noted);
  if (config.accumulation) loaded.profile.accumulation = *config.accumulation;
  if (config.checkpointing) apply_checkpointing(loaded, noted);
}

void fail_at_entry(const SimulateConfig& config, const char* key, std::size_t index,
                   const std::string& message) {
  if (!config.root || config.flags || !config.root->find(key)) throw InputError(message);
  const Node node = config.root->at(key);
  (node.is_list() ? node.as_list()[index] : node).fail(message);
}

}  // namespace mergewise
