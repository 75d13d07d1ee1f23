// SPDX-License-Identifier: Apache-2.0
// Gives the operands of replayed layers the locality that they have in a training.
//
// What the previous layer has just produced is *warm*: a layer's input, and the gradients of
// activations. All layers use the same addresses for these. Weights, saved activations and weight
// gradients are *cold*, because a training passes over far more of them than a cache holds. They
// follow each other in a ring that is several times as large as the last-level cache, so the memory
// does not grow with the depth. The inputs and the outputs each have such a ring.
#pragma once

#include "bench/core/dtype.hpp"
#include "kernels/compute/gemm_plan.hpp"

#include <vector>

namespace mergewise {

/// A ring is at most this many times as large as the cache. It is at least half of that, unless
/// all cold operands of a step together are smaller.
inline constexpr Bytes kCachesPerRing = 4;
/// Every operand begins at a multiple of this, as cuBLAS and cuDNN prefer.
inline constexpr Bytes kOperandAlignment = 256;

struct OperandMemory {
  Bytes cache_bytes = 0;           ///< the device's last-level cache; positive
  DType stored = DType::kFloat32;  ///< Embeddings stay in fp32, as under autocast.
  bool cudnn = false;              ///< Convolutions also need room for their whole tensors.
};

/// Sets all offsets of the plan of these layers, the sizes of its buffers and its largest layer.
/// Offsets count the operand's own elements. They are the same in every step, so a CUDA graph can
/// replay them.
void place_operands(GemmPlan& plan, const std::vector<LayerWork>& layers,
                    const OperandMemory& memory);

}  // namespace mergewise
