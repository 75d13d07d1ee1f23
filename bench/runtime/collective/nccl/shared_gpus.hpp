// SPDX-License-Identifier: Apache-2.0
// Refuses ranks that share a GPU, or lets NCCL connect them.
#pragma once

#include <span>
#include <string>

namespace mergewise {

/// Returns whether any ranks share a GPU, given the UUID of each rank's. It then sets NCCL's
/// variables, so call it before this rank joins the communicator. Throws UnsupportedError if they
/// share one without NCCL_MULTI_RANK_GPU_ENABLE=1.
bool prepare_shared_gpus(std::span<const std::string> uuids, int rank);

}  // namespace mergewise
