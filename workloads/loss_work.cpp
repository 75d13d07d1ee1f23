// SPDX-License-Identifier: Apache-2.0
#include "workloads/loss_work.hpp"

#include <algorithm>

namespace mergewise {

std::optional<Layer> loss_layer(const Model& model) {
  if (model.logits == 0 || model.recorded) return std::nullopt;
  Layer loss;
  loss.name = "loss";
  // The log-softmax reads the logits and writes as many values. Like an activation, its backward
  // pass reads two such tensors and writes one.
  loss.kind = LayerKind::kActivation;
  loss.output = {model.logits};
  loss.activations = 2 * model.logits;
  // A replay reads this part repeatedly, so that it needs little more memory than the head does.
  loss.inputs = (model.logits + 7) / 8;
  return loss;
}

LayerWork loss_work(const Model& model, const Layer& loss, std::int64_t batch) {
  Model only_loss;
  only_loss.name = model.name;
  only_loss.logits = model.logits;
  only_loss.layers = {loss};
  return layer_work(only_loss, batch).front();
}

void add_loss_work(Workload& workload, const Model& model) {
  const std::optional<Layer> loss = loss_layer(model);
  if (!loss) return;
  const std::size_t index = workload.layers.size();
  workload.layers.push_back(loss_work(model, *loss, workload.batch));
  std::vector<std::size_t>& first = workload.backward_layers.front();
  if (!std::ranges::contains(first, index)) first.insert(first.begin(), index);
}

}  // namespace mergewise
