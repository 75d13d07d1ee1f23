// SPDX-License-Identifier: Apache-2.0
// Measures a device's peak GEMM rate and memory bandwidth. Measured layers are compared with these
// ceilings.
#pragma once

#include "bench/device/device.hpp"
#include "kernels/compute/compute.hpp"
#include "workloads/layer_work.hpp"

#include <functional>
#include <memory>
#include <vector>

namespace mergewise {

/// Returns `work` per second for the fastest of `repetitions` (>= 1) runs, after one warm-up run.
/// `enqueue` puts one run on the stream, which is idle.
[[nodiscard]] double best_rate(Device& device, Stream& stream, double work, int repetitions,
                               const std::function<void()>& enqueue);

/// Returns one layer for each size n, whose forward pass is a GEMM of n x n matrices.
[[nodiscard]] std::vector<LayerWork> square_gemms(const std::vector<int>& sizes);

/// Creates the GEMM replay of the given layers, for one device and precision.
using MakeCompute = std::function<std::unique_ptr<Compute>(const std::vector<LayerWork>& layers)>;

/// Returns the highest FLOP/s among square GEMMs of these sizes, over all repetitions.
[[nodiscard]] double gemm_ceiling(Device& device, const MakeCompute& make,
                                  const std::vector<int>& sizes, int repetitions);

/// Returns the highest bandwidth, in bytes read and written per second, among repeated copies of
/// `size` (> 0) bytes within device memory.
[[nodiscard]] double copy_ceiling(Device& device, Bytes size, int repetitions);

}  // namespace mergewise
