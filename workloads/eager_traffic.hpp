// SPDX-License-Identifier: Apache-2.0
// Counts the memory traffic that PyTorch's kernels on a GPU have beyond one ideal pass over a
// layer's tensors. The replay moves these bytes, and the roofline prices them.
#pragma once

#include "workloads/layer_work.hpp"

namespace mergewise {

/// `work` must be complete otherwise. With `is_loss`, the layer is the softmax over a language
/// model's logits. `element_bytes` is 2 or 4, by the arithmetic.
[[nodiscard]] PassTraffic eager_traffic(const Layer& layer, const LayerWork& work, bool is_loss,
                                        Bytes element_bytes);

}  // namespace mergewise
