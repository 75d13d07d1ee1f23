// SPDX-License-Identifier: Apache-2.0
// Looks up how long eager PyTorch would compute on a GPU, according to the modeled layer times.
#pragma once

#include "bench/config/run_config.hpp"

#include <string>

namespace mergewise {

/// Returns the forward and backward time of one micro-batch. `gpu_name` is the driver's, such as
/// "NVIDIA H100 80GB HBM3". Returns 0 unless the model, the GPU and its precision are built in.
[[nodiscard]] Nanoseconds eager_time(const WorkloadConfig& workload, const std::string& gpu_name,
                                     const std::string& precision);

}  // namespace mergewise
