// SPDX-License-Identifier: Apache-2.0
// Makes a GPU's stream wait for a slowed link.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "bench/runtime/collective/slowed_link.hpp"

namespace mergewise {

/// The wait is a kernel that holds two SMs, as NCCL's would on a slow network. Its time counts from
/// the collective's end, and it touches no data. The device must outlive the result.
[[nodiscard]] EnqueueWait gpu_wait(CudaDevice& device);

}  // namespace mergewise
