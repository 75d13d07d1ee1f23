// SPDX-License-Identifier: Apache-2.0
#include "workloads/activations.hpp"

#include "workloads/backward_layers.hpp"

#include <algorithm>
#include <functional>
#include <set>

namespace mergewise {
namespace {

// Most layers of a vision model save their input. The ReLU after a convolution or a norm works in
// place, so it shares its tensor with the next layer.
SavedTensors saved_by(const Model& model, std::size_t index) {
  const Layer& layer = model.layers[index];
  if (model.logits > 0) return layer.saved;
  const bool in_place = layer.kind == LayerKind::kActivation &&
                        (index == 0 || model.layers[index - 1].kind != LayerKind::kLinear);
  if (in_place || layer.kind == LayerKind::kAdd || layer.kind == LayerKind::kConcat) return {};
  return {.elements = layer.inputs};
}

std::int64_t widest_hidden_output(const Model& model) {
  std::int64_t widest = 0;
  for (const Layer& layer : model.layers) {
    const bool multiplies = layer.kind == LayerKind::kLinear || layer.kind == LayerKind::kConv;
    if (multiplies && layer.outputs() != model.logits) widest = std::max(widest, layer.outputs());
  }
  return widest;
}

// As in Liger Kernel, a chunk has as many logits as the head has inputs. The gradient of the head's
// weight is summed over the chunks, which takes two terms and their sum.
double chunked_loss_bytes(const Model& model, std::int64_t batch, Bytes element) {
  for (auto head = model.layers.rbegin(); head != model.layers.rend(); ++head) {
    if (head->gemms.empty() || !(model.recorded || head->outputs() == model.logits)) continue;
    return 3 * 4 * static_cast<double>(head->batched ? batch : 1) *
               static_cast<double>(head->inputs) +
           static_cast<double>(head->frozen ? 0
                                            : 3 * element * head->gemms[0].n * head->gemms[0].k);
  }
  return 0;
}

Activations built_activations(const Model& model, std::int64_t batch, Bytes element, bool casts,
                              bool masked) {
  const auto of_batch = [&](Bytes sample) {
    return static_cast<double>(batch) * static_cast<double>(sample);
  };
  Activations activations;
  for (const std::vector<std::size_t>& layers : assign_backward_layers(model)) {
    Bytes bytes = 0;
    for (const std::size_t index : layers) {
      const SavedTensors saved = saved_by(model, index);
      bytes +=
          element * saved.elements + 4 * saved.fp32_elements + (casts ? saved.autocast_bytes : 0);
      if (masked) bytes += element * saved.masked_elements;
      for (const std::size_t tied : model.layers[index].shared) {
        activations.tied_gradient += static_cast<double>(element * model.tensors[tied].elements());
      }
    }
    activations.saved.push_back(of_batch(bytes));
    activations.output.push_back(
        layers.empty() ? 0 : of_batch(element * model.layers[layers.front()].outputs()));
  }
  // A product's backward pass turns one gradient into two.
  activations.temporary = of_batch(3 * element * widest_hidden_output(model));
  if (model.logits > 0) {
    constexpr Bytes kSmallTensorsPerToken = 2048;  // ids, labels, rotary tables, norms' statistics
    activations.saved.back() += of_batch(kSmallTensorsPerToken * model.input_shape[0]);
    if (masked) activations.mask = of_batch(model.input_shape[0] * model.input_shape[0]);
  }
  return activations;
}

// Returns the index of the head, or the number of layers if there are no logits.
std::size_t head_of(const Model& model) {
  std::size_t head = model.layers.size();
  for (bool in_loss = model.logits > 0; in_loss && head > 0;)
    in_loss = model.layers[--head].gemms.empty();
  return head;
}

Activations recorded_activations(const Model& model, std::int64_t batch, Bytes element, bool casts,
                                 bool masked) {
  const std::size_t precision = casts ? 2 : static_cast<std::size_t>(element == 2);
  const auto bytes_of = [&](const Layer& layer, std::int64_t elements) {
    return static_cast<double>(element * elements) * static_cast<double>(layer.batched ? batch : 1);
  };
  const std::size_t head = head_of(model);  // It counts with the logits.
  Activations activations;
  std::set<std::size_t> tied;
  double freed = 0;  // by the runs that the backward pass has left
  for (const LayerRun& run : model.recorded.value().runs) {
    double& saved = activations.saved.emplace_back();
    double& output = activations.output.emplace_back();
    double& temporary = activations.run_temporary.emplace_back();
    for (std::size_t index = run.end; index-- > run.begin;) {
      const Layer& layer = model.layers[index];
      if (output == 0 && layer.has_backward()) output = bytes_of(layer, layer.outputs());
      // The gradients of a layer's inputs and output exist beside that of the residual stream.
      const double gradients = bytes_of(layer, layer.inputs + layer.outputs()) + output;
      if (index < head) temporary = std::max(temporary, gradients - saved);
      saved += static_cast<double>(batch) * static_cast<double>(layer.saved_bytes[precision]) +
               static_cast<double>(layer.fixed_saved_bytes[precision]);
      if (masked) saved += bytes_of(layer, layer.saved.masked_elements);
      if (run.block.empty()) tied.insert_range(layer.shared);
    }
    activations.temporary = std::max(activations.temporary, temporary - freed);
    freed += saved;
  }
  for (const std::size_t tensor : tied) {
    activations.tied_gradient = std::max(
        activations.tied_gradient, static_cast<double>(element * model.tensors[tensor].elements()));
  }
  const auto length = static_cast<double>(model.sequence_length());
  if (masked) activations.mask = static_cast<double>(batch) * length * length;
  return activations;
}

}  // namespace

double Activations::total_saved() const { return std::ranges::fold_left(saved, 0.0, std::plus()); }

Activations activations_of(const Model& model, std::int64_t batch, DType dtype, bool autocast,
                           const MemoryConfig& memory) {
  const bool has_options = model.is_language_model();
  const Bytes element = size_of(dtype);
  const bool casts = autocast && dtype != DType::kFloat32;
  Activations activations = (model.recorded ? recorded_activations : built_activations)(
      model, batch, element, casts, !has_options || memory.attention != AttentionKind::kFlash);
  // The backward pass of the log-softmax has its output and two gradients.
  Bytes logit = model.fp32_loss || casts ? 4 : element;
  if (has_options && memory.loss == LossKind::kBf16) logit = 2;
  activations.logits = static_cast<double>(batch) * static_cast<double>(3 * logit * model.logits);
  if (has_options && memory.loss == LossKind::kChunked)
    activations.logits = chunked_loss_bytes(model, batch, element);
  return activations;
}

}  // namespace mergewise
