// SPDX-License-Identifier: Apache-2.0
// Makes a GPU's stream wait for a slowed link.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "bench/runtime/collective/slowed_link.hpp"

namespace mergewise {

/// The wait is a kernel that holds `blocks` thread blocks, as NCCL's would on a slower network. It
/// touches no data. The device must outlive the result.
[[nodiscard]] EnqueueWait gpu_wait(CudaDevice& device, int blocks);

}  // namespace mergewise
