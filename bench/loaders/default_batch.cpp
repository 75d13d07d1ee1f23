// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/default_batch.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/loaders/resolve_model.hpp"

#include <algorithm>

namespace mergewise {
namespace {

constexpr std::int64_t kUsualSamples = 64;
constexpr std::int64_t kUsualTokens = 4096;

// `export` writes a batch of 1 if it was given none.
std::optional<std::int64_t> batch_in_file(const std::string& model) {
  const auto shapes = names_a_file(model) ? shapes_file(model) : std::nullopt;
  if (!shapes) return std::nullopt;
  const auto is_set = [&](const char* key) {
    const auto flag = shapes->root.find(key);
    return flag && flag->as_bool();
  };
  const bool is_stated = shapes->batch > 1 || is_set("batch_given") || is_set("fixed_batch");
  return is_stated ? std::optional(shapes->batch) : std::nullopt;
}

// Recorded shapes do not show the attention's mask. A user's own module that predicts tokens counts
// as causal, since 4096 tokens suit an encoder too, while 64 long sequences suit no decoder.
bool is_causal_language_model(const Model& model) {
  const std::int64_t length = model.sequence_length();
  const bool predicts_tokens = model.is_language_model() && length > 0 && model.logits > length;
  const std::string& name = model.architecture;
  const bool may_be_causal = model.recorded && (name.empty() || name.ends_with("ForCausalLM") ||
                                                name.ends_with("LMHeadModel"));
  return predicts_tokens && (model.fp32_loss || may_be_causal);
}

std::int64_t usual_batch(const Model& model, LayerDevice device) {
  if (model.recorded && model.recorded->fixed_batch) return model.recorded->batch;
  if (device == LayerDevice::kCpu) return 1;  // A usual step would take too long.
  if (!is_causal_language_model(model)) return kUsualSamples;
  return std::max<std::int64_t>(kUsualTokens / model.sequence_length(), 1);
}

}  // namespace

LayerDevice layer_device_of(bool has_real_layers, DeviceKind device) {
  return has_real_layers && !is_gpu(device) ? LayerDevice::kCpu : LayerDevice::kGpu;
}

bool lacks_batch(const WorkloadConfig& workload) {
  return !workload.model.empty() && workload.batch == 0 && !batch_in_file(workload.model);
}

WorkloadConfig with_default_batch(WorkloadConfig workload, LayerDevice device) {
  if (workload.model.empty() || workload.batch > 0) return workload;
  const std::optional<std::int64_t> stated = batch_in_file(workload.model);
  workload.batch = stated ? *stated : usual_batch(load_model(workload), device);
  return workload;
}

std::vector<WorkloadConfig> with_default_batches(std::vector<WorkloadConfig> workloads,
                                                 LayerDevice device) {
  for (WorkloadConfig& workload : workloads) workload = with_default_batch(workload, device);
  return workloads;
}

}  // namespace mergewise
