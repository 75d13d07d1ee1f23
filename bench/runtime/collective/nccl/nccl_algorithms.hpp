// SPDX-License-Identifier: Apache-2.0
// Finds the collectives for which NCCL_ALGO leaves NCCL no algorithm.
#pragma once

#include "bench/runtime/collective/nccl/nccl_watchdog.hpp"

namespace mergewise {

/// The answer depends on NCCL's version and on the hardware, so this tries small collectives if the
/// variable is set. All ranks must call it. Throws BackendError if NCCL fails in another way.
[[nodiscard]] RefusedHalves halves_without_algorithm(NcclWatchdog& comm, CudaDevice& device,
                                                     int ranks, UnevenShards uneven_shards);

}  // namespace mergewise
