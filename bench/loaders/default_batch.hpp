// SPDX-License-Identifier: Apache-2.0
// Chooses the batch size of a model for which the user gave none.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/device_kind.hpp"

namespace mergewise {

enum class LayerDevice {
  kGpu,  ///< The layers run on a GPU, or are modeled for one.
  kCpu   ///< The layers are real GEMMs on CPUs.
};

[[nodiscard]] LayerDevice layer_device_of(bool has_real_layers, DeviceKind device);

/// Returns whether the batch of this workload is ours to choose: it is a model, and neither the
/// user nor its file of shapes names one.
[[nodiscard]] bool lacks_batch(const WorkloadConfig& workload);

/// Returns the workload, with a batch if it is a model. A GPU gets 64 samples, or 4096 tokens of a
/// causal language model, and a CPU gets one sample. Throws like load_model().
[[nodiscard]] WorkloadConfig with_default_batch(WorkloadConfig workload, LayerDevice device);
[[nodiscard]] std::vector<WorkloadConfig> with_default_batches(
    std::vector<WorkloadConfig> workloads, LayerDevice device);

}  // namespace mergewise
