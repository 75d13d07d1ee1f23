// SPDX-License-Identifier: Apache-2.0
// Plans the replay of layers on a GPU, where convolutions may run through cuDNN.
#pragma once

#include "bench/core/dtype.hpp"
#include "kernels/compute/gemm_plan.hpp"

#include <cstdint>
#include <vector>

namespace mergewise {

/// Returns the most that an algorithm of cuDNN may use for this convolution.
[[nodiscard]] Bytes convolution_workspace(const Convolution& shape);

/// An H100's L2 cache stands in where no GPU can be asked.
inline constexpr Bytes kAssumedGpuCache = Bytes{50} << 20;
inline constexpr Bytes kCublasWorkspace = Bytes{32} << 20;  ///< NVIDIA's advice for Hopper

/// Plans the layers as GEMMs for a GPU, with the traffic that PyTorch adds there. With `cudnn`, its
/// buffers also suffice for cuDNN. Their sizes count floats, each of which holds two elements if
/// `stored` has 16 bits.
[[nodiscard]] GemmPlan make_gpu_plan(const std::vector<LayerWork>& layers, bool cudnn,
                                     DType stored = DType::kFloat32,
                                     Bytes cache_bytes = kAssumedGpuCache,
                                     std::int64_t min_rows = kMinGpuRows);

}  // namespace mergewise
