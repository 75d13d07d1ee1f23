// SPDX-License-Identifier: Apache-2.0
// Defines synthetic layers that keep a device busy while something else is measured.
#pragma once

#include "kernels/compute/compute.hpp"
#include "workloads/layer_work.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace mergewise {

/// The arguments for creating a Compute. `backward_layers[i]` lists the layers whose backward work
/// makes tensor i ready.
struct BackgroundLoad {
  std::vector<LayerWork> layers;
  std::vector<std::vector<std::size_t>> backward_layers;
  std::string description;  ///< a human-readable summary of the layers
};
/// Emulated GPUs without a clock only check the calls, and get tiny layers.
enum class LoadSize { kTiny, kCpu };

/// Returns a GEMM and a memory pass, which resemble a model's layers and take a few milliseconds
/// each. Simulated compute would be no load, because it uses neither CPU nor memory bandwidth.
[[nodiscard]] BackgroundLoad background_load(LoadSize size = LoadSize::kCpu);

/// Returns GEMMs and memory passes that take about 150 us each on this GPU, like a typical layer's
/// kernels. A collective may have to wait for a running kernel, so longer ones would delay it more
/// than a training does. It times a probe that `make` creates, while the GPU is idle.
[[nodiscard]] BackgroundLoad gpu_background_load(
    Device& device, const std::function<std::unique_ptr<Compute>(const BackgroundLoad&)>& make);

}  // namespace mergewise
