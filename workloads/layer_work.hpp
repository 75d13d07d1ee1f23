// SPDX-License-Identifier: Apache-2.0
// Computes the GEMMs and the memory traffic of each layer for a whole batch, forward and backward.
#pragma once

#include "workloads/model.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace mergewise {

/// The largest batch that any file, option or function takes.
inline constexpr std::int64_t kMaxBatch = std::int64_t{1} << 20;

struct PassTraffic {
  Bytes forward = 0;
  Bytes backward = 0;
};

/// The GEMMs and the memory traffic of one layer for one batch. The backward GEMMs compute the
/// weight gradient and, except in the first layer, the input gradient.
struct LayerWork {
  std::string layer;
  LayerKind kind = LayerKind::kOther;
  std::vector<Gemm> forward;  ///< sized for the whole batch
  std::vector<Gemm> backward;
  bool input_gradient = true;        ///< false for a layer that reads the model's input
  std::int64_t input_elements = 0;   ///< activations it reads, each once, whole batch
  std::int64_t output_elements = 0;  ///< activations it writes, whole batch
  std::int64_t row_elements = 0;     ///< the width of an embedding's table
  std::int64_t parameters = 0;       ///< elements of the tensors it uses, its own and shared ones
  Bytes forward_bytes = 0;           ///< memory traffic of activations and parameters, fp32
  Bytes backward_bytes = 0;
  std::optional<Convolution> convolution{};  ///< for the whole batch
  bool transposed = false;      ///< The layer computes the input gradient of `convolution`.
  std::int64_t axes = 2;        ///< of a convolution's window
  bool weight_gradient = true;  ///< false for a frozen layer
  /// What PyTorch's kernels on a GPU move in addition, by the arithmetic. See eager_traffic().
  PassTraffic added_in_32_bits{};
  PassTraffic added_in_16_bits{};
  [[nodiscard]] double forward_flops() const;  ///< two for each multiply-accumulate
  [[nodiscard]] double backward_flops() const;
};

/// Returns the work of each layer, in forward order. Throws InputError unless the batch is between
/// 1 and kMaxBatch.
[[nodiscard]] std::vector<LayerWork> layer_work(const Model& model, std::int64_t batch);

}  // namespace mergewise
