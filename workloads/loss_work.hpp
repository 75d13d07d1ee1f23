// SPDX-License-Identifier: Apache-2.0
// Adds the loss of a language model to the work that a replay runs.
#pragma once

#include "workloads/model.hpp"
#include "workloads/workload.hpp"

#include <optional>

namespace mergewise {

/// Returns the cross entropy over the model's logits as a layer that follows all others. There is
/// none without logits, or for a recorded model, which has its loss among its layers.
[[nodiscard]] std::optional<Layer> loss_layer(const Model& model);

/// Returns the work of that layer at a batch.
[[nodiscard]] LayerWork loss_work(const Model& model, const Layer& loss, std::int64_t batch);

/// Appends that layer's work to `workload.layers`, which must be the model's own at
/// `workload.batch`. It becomes the first work of the backward pass. The modeled times do not
/// change.
void add_loss_work(Workload& workload, const Model& model);

}  // namespace mergewise
