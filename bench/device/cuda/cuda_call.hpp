// SPDX-License-Identifier: Apache-2.0
// Turns errors of the CUDA runtime into exceptions that name the GPU and the rank. It includes
// CUDA's header, so only code in CUDA directories may use it.
#pragma once

#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_device.hpp"

#include <cuda_runtime_api.h>

#include <string>

namespace mergewise {

/// Formats a message such as "cudaMalloc failed on GPU 1 of rank 5: out of memory
/// (cudaErrorMemoryAllocation)".
[[nodiscard]] std::string cuda_failure(cudaError_t error, const char* call, GpuRank where);

/// Throws BackendError with the message above unless the call succeeded. It also clears CUDA's last
/// error, which the next check of a kernel launch would otherwise report.
void check_call(cudaError_t error, const char* call, GpuRank where);

/// Makes the GPU the calling thread's current one, unless this function has done so last. NCCL,
/// cuBLAS and cuDNN leave the current GPU as they found it. `again` skips that shortcut.
void select_gpu(GpuRank where, bool again = false);

/// Calls `launches`, which launches kernels, and adds the GPU and the rank to any BackendError that
/// it throws.
template <typename Launches>
void launch_kernels(GpuRank where, Launches launches) {
  try {
    launches();
  } catch (const BackendError& error) {
    throw BackendError(error.what() + (" on GPU " + std::to_string(where.gpu)) + " of rank " +
                       std::to_string(where.rank));
  }
}

}  // namespace mergewise
