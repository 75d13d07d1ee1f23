// SPDX-License-Identifier: Apache-2.0
// Defines two synthetic layers that keep a device busy while something else is measured.
#pragma once

#include "workloads/layer_work.hpp"

#include <cstddef>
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
/// A GPU needs larger layers to stay busy. Emulated GPUs only check the calls, and get tiny ones.
enum class LoadSize { kTiny, kCpu, kGpu };

/// Returns a GEMM and a memory pass, which resemble a model's layers and take a few milliseconds
/// each. Simulated compute would be no load, because it uses neither CPU nor memory bandwidth.
[[nodiscard]] BackgroundLoad background_load(LoadSize size = LoadSize::kCpu);

}  // namespace mergewise
