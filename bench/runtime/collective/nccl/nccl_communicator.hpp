// SPDX-License-Identifier: Apache-2.0
// Implements Communicator for GPUs, with NCCL on CUDA streams.
#pragma once

#include "bench/core/run_modes.hpp"
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "bench/runtime/collective/communicator.hpp"

#include <functional>
#include <memory>
#include <string>

namespace mergewise {

struct NcclOptions {
  int min_ctas = 0;  ///< thread blocks per collective; 0 lets NCCL choose
  int max_ctas = 0;
  CtaPolicy cta_policy = CtaPolicy::kDefault;
  UnevenShards uneven_shards = UnevenShards::kInPlace;
  bool register_buffers = false;  ///< lets peers access allocate()'s buffers without copies

  /// The timeout for connecting, and for each collective once the earlier ones have ended.
  Nanoseconds timeout_ns = 60e9;
  /// The timeout for stopping NCCL after a failure.
  Nanoseconds grace_ns = 10e9;
  /// Called from a thread of the communicator when NCCL cannot be stopped, with the failure. Only
  /// leaving the process helps then, without running its destructors.
  std::function<void(const std::string& failure)> on_stuck = [](const std::string&) {};
  /// Called instead when nothing failed and only closing takes longer than `grace_ns`, which it
  /// does while another rank is still busy.
  std::function<void(const std::string& warning)> on_slow_close = [](const std::string&) {};
  TimeoutFlag timed_out{};  ///< make_nccl_communicator() takes that of its control plane.
};

/// Returns which option the NCCL that is loaded is too old for, or an empty string.
[[nodiscard]] std::string unsupported_by_nccl(const NcclOptions& options);

/// Creates a communicator over the first `ranks` ranks of the control plane, which must all call
/// this. Other ranks may call it and get null. It works on the device's streams, one at a time, and
/// the device must outlive it. An error or a timeout fails the stream and stops NCCL on this rank.
/// Throws BackendError if the ranks cannot connect. Throws UnsupportedError under
/// NCCL_COMM_BLOCKING=0, and if ranks share a GPU, unless NCCL_MULTI_RANK_GPU_ENABLE=1. The caller
/// must have checked the options with unsupported_by_nccl().
[[nodiscard]] std::unique_ptr<Communicator> make_nccl_communicator(ControlPlane& control, int ranks,
                                                                   CudaDevice& device,
                                                                   const NcclOptions& options);

}  // namespace mergewise
