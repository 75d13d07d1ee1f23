// SPDX-License-Identifier: Apache-2.0
// Estimates the memory that a rank allocates on its device, for the dry run and for a run's check.
#pragma once

#include "bench/measure/run/run_settings.hpp"

namespace mergewise {

/// The bytes for a workload's gradients and their buffers. The two phases follow each other.
struct GradientMemory {
  Bytes calibration = 0;
  Bytes replay = 0;  ///< for all settings of a sweep, and without the layers' buffers
};

/// `bucket` is the size of the largest bucket in bytes, or 0 if the plans are unknown.
[[nodiscard]] GradientMemory gradient_memory(const RunSettings& settings,
                                             const LoadedWorkload& loaded,
                                             const ChoiceConfig& compressor, int ranks,
                                             Bytes bucket = 0);

/// Returns the bytes of the buffers for real GEMMs, and 0 for simulated compute.
[[nodiscard]] Bytes layer_memory(const RunSettings& settings, const Workload& workload);

}  // namespace mergewise
