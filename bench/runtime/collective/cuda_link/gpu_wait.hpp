// SPDX-License-Identifier: Apache-2.0
// Makes a GPU's stream wait for a slowed or an emulated link. The wait is a kernel that holds two
// SMs, as NCCL's would on a slow network, and touches no data.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "bench/runtime/collective/emulated_link.hpp"
#include "bench/runtime/collective/slowed_link.hpp"

namespace mergewise {

/// Its time counts from the collective's end. The device must outlive the result.
[[nodiscard]] EnqueueWait gpu_wait(CudaDevice& device);

/// Its time counts from the collective's beginning. The device must outlive the result.
[[nodiscard]] std::unique_ptr<StreamHold> gpu_hold(CudaDevice& device);

/// Reads the OccupationCounts in this buffer of the device.
[[nodiscard]] LinkCounts read_link_counts(CudaDevice& device, Buffer& counts);

}  // namespace mergewise
