// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/cuda_call.hpp"

#include <fmt/format.h>

namespace mergewise {

std::string cuda_failure(cudaError_t error, const char* call, GpuRank where) {
  return fmt::format("{} failed on GPU {} of rank {}: {} ({})", call, where.gpu, where.rank,
                     cudaGetErrorString(error), cudaGetErrorName(error));
}

void check_call(cudaError_t error, const char* call, GpuRank where) {
  if (error == cudaSuccess) return;
  const std::string message = cuda_failure(error, call, where);
  (void)cudaGetLastError();
  throw BackendError(message);
}

void select_gpu(GpuRank where, bool again) {
  static thread_local int selected = -1;
  if (selected == where.gpu && !again) return;
  check_call(cudaSetDevice(where.gpu), "cudaSetDevice", where);
  selected = where.gpu;
}

}  // namespace mergewise
