// SPDX-License-Identifier: Apache-2.0
// Provides CUDA's language extensions and runtime without a GPU. bench/device/cuda/runtime.cuh
// includes this header in tests.
#pragma once

#include "tests/emulation/simt/simt.hpp"

#include <cuda_runtime_api.h>

#include <cstddef>
#include <functional>

/// What cuda_runtime.h has for nvcc.
template <typename T>
cudaError_t cudaMalloc(T** pointer, std::size_t bytes) {  // NOLINT(readability-identifier-naming)
  void* memory = nullptr;
  const cudaError_t error = cudaMalloc(&memory, bytes);
  *pointer = static_cast<T*>(memory);
  return error;
}

namespace mergewise::fake_cuda {

/// What <<<grid, block, shared_bytes, stream>>> does: runs the body once per thread;
/// cudaGetLastError() tells how it went.
void launch(const char* kernel, const dim3& grid, const dim3& block, std::size_t shared_bytes,
            cudaStream_t stream, const std::function<void()>& body);

}  // namespace mergewise::fake_cuda
