// SPDX-License-Identifier: Apache-2.0
// Estimates the memory that a forward pass leaves for the backward pass, in eager PyTorch.
#pragma once

#include "bench/config/memory_config.hpp"
#include "bench/core/dtype.hpp"
#include "workloads/model.hpp"

#include <cstdint>
#include <vector>

namespace mergewise {

/// The bytes of one micro-batch. Both vectors have an entry for each tensor in ready order, which
/// stands for the layers that run backward just before that tensor is ready. For a recorded model,
/// they have one for each of its runs.
struct Activations {
  std::vector<double> saved;   ///< what autograd saves
  std::vector<double> output;  ///< the output of the last of these layers
  double temporary = 0;        ///< the gradients of activations that exist at one time
  double mask = 0;             ///< the boolean attention mask, which checkpoints keep
  double logits = 0;           ///< the logits, their softmax and their gradients, at their peak
  double tied_gradient = 0;    ///< the head's own gradient of a weight that it shares
  std::vector<double> run_temporary{};  ///< of a recorded model, what each run adds at its peak
  [[nodiscard]] double total_saved() const;
};

/// `model` must be a result of build_model(), and `dtype` is the type of its arithmetic. With
/// `autocast`, the parameters stay in fp32, as under DDP. Otherwise they have that type, as under
/// FSDP.
[[nodiscard]] Activations activations_of(const Model& model, std::int64_t batch, DType dtype,
                                         bool autocast, const MemoryConfig& memory = {});

}  // namespace mergewise
