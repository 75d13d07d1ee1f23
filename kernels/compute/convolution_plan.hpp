// SPDX-License-Identifier: Apache-2.0
// Places the tensors of a convolution in the input and output buffers that all layers share.
#pragma once

#include "bench/core/dtype.hpp"
#include "kernels/compute/gemm_plan.hpp"

#include <cstdint>
#include <vector>

namespace mergewise {

/// Offsets in elements, which are aligned to 256 bytes in every precision. X is at the start of the
/// inputs. Y and dX are at the start of the outputs, where dW has the offset of W.
struct ConvolutionPlan {
  explicit ConvolutionPlan(const Convolution& shape);

  std::int64_t w;
  std::int64_t dy;
  std::int64_t input_elements;
  std::int64_t output_elements;
  Bytes workspace;  ///< the most that an algorithm may use
};

inline constexpr Bytes kCublasWorkspace = Bytes{32} << 20;  ///< NVIDIA's advice for Hopper

/// Plans the layers as GEMMs for a GPU. With `cudnn`, its buffers also suffice for cuDNN. Their
/// sizes count floats, each of which holds two elements if `stored` has 16 bits.
[[nodiscard]] GemmPlan make_gpu_plan(const std::vector<LayerWork>& layers, bool cudnn,
                                     DType stored = DType::kFloat32,
                                     std::int64_t min_rows = kMinGpuRows);

}  // namespace mergewise
