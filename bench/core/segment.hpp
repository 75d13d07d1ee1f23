// SPDX-License-Identifier: Apache-2.0
// Describes a model's blocks and frozen weights, which its gradients alone do not show.
#pragma once

#include "bench/core/dtype.hpp"
#include "bench/core/units.hpp"

#include <cstddef>
#include <cstdint>
#include <string>

namespace mergewise {

/// A run of consecutive layers, which is one block or lies between blocks. A model's segments are
/// in backward order, and together they have all its tensors in ready order.
struct ModelSegment {
  std::string block{};               ///< The module's name. It is empty for a part of FSDP's root.
  std::size_t tensors = 0;           ///< The number of its gradients, which may be 0.
  std::int64_t frozen_elements = 0;  ///< Its frozen weights that have the type of the arithmetic.
  Bytes quantized_bytes = 0;         ///< Its other frozen weights.
  double forward = 0;                ///< Its share of the forward time, from 0 to 1.
  double recompute = 0;              ///< The part of that share which a checkpoint repeats.
  double backward = 0;               ///< Its share of the backward time.

  [[nodiscard]] Bytes frozen_bytes(DType arithmetic) const {
    return frozen_elements * size_of(arithmetic) + quantized_bytes;
  }
  [[nodiscard]] bool has_backward() const { return backward > 0 || tensors > 0; }
  friend bool operator==(const ModelSegment&, const ModelSegment&) = default;
};

}  // namespace mergewise
