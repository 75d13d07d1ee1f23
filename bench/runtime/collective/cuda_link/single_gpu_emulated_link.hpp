// SPDX-License-Identifier: Apache-2.0
// Emulates a network link on a single GPU, which has no peer to send to. This shows how much
// communication slows down overlapped compute without a cluster.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "bench/runtime/collective/emulated_link.hpp"

#include <memory>
#include <optional>

namespace mergewise {

/// Returns a one-rank communicator whose collectives cost what they would on this network. Each
/// runs a kernel of `blocks` thread blocks, as NCCL would. The kernel reads and writes as many
/// bytes as a rank of a ring sends, and then waits until the modeled time has passed since its
/// start. Without `blocks`, it has two on a link below 100 Gbit/s, and eight on a faster one.
/// The results are those of one rank, so that they can be verified: a sum leaves the data
/// unchanged, and a compressor receives one message. The device must outlive the link.
[[nodiscard]] std::unique_ptr<EmulatedLink> make_single_gpu_link(CudaDevice& device,
                                                                 HeldNetwork network,
                                                                 std::optional<int> blocks);

}  // namespace mergewise
