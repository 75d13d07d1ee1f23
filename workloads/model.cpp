// SPDX-License-Identifier: Apache-2.0
// Computes the totals of a model's shapes, and names the kinds of layer.
#include "workloads/model.hpp"

#include <algorithm>

namespace mergewise {
namespace {

std::int64_t product(const std::vector<std::int64_t>& sizes) {
  std::int64_t product = 1;
  for (const std::int64_t size : sizes) {
    product *= size;
  }
  return product;
}

}  // namespace

const std::vector<std::string>& layer_kind_names() {
  static const std::vector<std::string> kNames{"conv",      "linear",     "norm", "embedding",
                                               "attention", "activation", "pool", "add",
                                               "concat",    "other"};
  return kNames;
}

const char* name_of(LayerKind kind) {
  return layer_kind_names().at(static_cast<std::size_t>(kind)).c_str();
}

std::int64_t TensorSpec::elements() const { return product(shape); }

std::int64_t Layer::outputs() const { return product(output); }

std::int64_t Model::parameters(const Layer& layer) const {
  std::int64_t sum = 0;
  for (const std::size_t index : layer.tensors) {
    sum += tensors[index].elements();
  }
  return sum;
}

std::int64_t Model::total_parameters() const {
  std::int64_t sum = 0;
  for (const TensorSpec& tensor : tensors) {
    sum += tensor.elements();
  }
  return sum;
}

std::int64_t Model::unused_parameters() const {
  std::int64_t sum = 0;
  for (const TensorSpec& tensor : tensors) sum += tensor.unused ? tensor.elements() : 0;
  return sum;
}

bool Model::is_language_model() const {
  return logits > 0 && std::ranges::contains(layers, LayerKind::kEmbedding, &Layer::kind);
}

std::int64_t Model::sequence_length() const {
  if (recorded && (recorded->sequence_length > 0 || !is_language_model()))
    return recorded->sequence_length;
  return input_shape.size() == 1 ? input_shape[0] : 0;
}

std::int64_t Model::frozen_parameters() const {
  if (!recorded) return 0;
  std::int64_t sum = 0;
  for (const LayerRun& run : recorded->runs) sum += run.frozen;
  return sum;
}

std::int64_t Model::total_macs() const {
  std::int64_t sum = 0;
  for (const Layer& layer : layers) {
    sum += layer.macs;
  }
  return sum;
}

}  // namespace mergewise
