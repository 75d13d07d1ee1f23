// SPDX-License-Identifier: Apache-2.0
// Provides launch(), through which every kernel is launched so that tests can run it without a GPU.
// It also computes launch shapes for grid-stride loops.
#pragma once

#include "bench/core/error.hpp"
#include "bench/device/cuda/runtime.cuh"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>

namespace mergewise {

/// A __global__ function and its name for messages.
template <typename... Parameters>
struct Kernel {
  const char* name;
  void (*function)(Parameters...);
};
template <typename... Parameters>
Kernel(const char*, void (*)(Parameters...)) -> Kernel<Parameters...>;

/// The grid size, the block size, and the dynamic shared memory per block. More than 48 KiB
/// need the kernel's attribute to be raised first.
struct LaunchShape {
  dim3 grid;
  dim3 block;
  std::size_t shared_bytes = 0;
};

/// Returns the shape for a kernel whose threads stride over n > 0 work items. It has whole warps,
/// no more of them than there is work for, and no more blocks than fill a large GPU.
inline LaunchShape shape_for(std::uint64_t n) {
  constexpr std::uint64_t kThreads = 256;
  constexpr std::uint64_t kMaxBlocks = 2048;
  const std::uint64_t threads = std::min(n - 1, kThreads - 1) / kWarp * kWarp + kWarp;
  const std::uint64_t blocks = std::min((n - 1) / threads + 1, kMaxBlocks);
  return {dim3(static_cast<unsigned>(blocks)), dim3(static_cast<unsigned>(threads)), 0};
}

/// Returns the shape for a kernel whose warps stride over n > 0 work items.
inline LaunchShape shape_for_warps(std::uint64_t n) {
  return shape_for(std::min(n, std::uint64_t{1} << 32) * kWarp);
}

/// Returns advice in parentheses if the error means that the driver cannot load this build's
/// kernels, and otherwise "".
inline const char* loading_advice(cudaError_t error) {
  if (error == cudaErrorUnsupportedPtxVersion) {
    return " (this build has only PTX for this GPU, which needs a driver as new as its CUDA "
           "toolkit: update the driver, build for all GPUs without MERGEWISE_ONE_GPU_TARGET, or "
           "use the portable wheel)";
  }
  if (error == cudaErrorNoKernelImageForDevice || error == cudaErrorJitCompilerNotFound ||
      error == cudaErrorJitCompilationDisabled) {
    return " (this build has no machine code for this GPU: build for all GPUs without "
           "MERGEWISE_ONE_GPU_TARGET, or use the portable wheel)";
  }
  return "";
}

/// Throws BackendError with the kernel's name if its launch has failed.
inline void check_launch(const char* name, const LaunchShape& shape) {
  if (const cudaError_t error = cudaGetLastError(); error != cudaSuccess) {
    throw BackendError(
        std::string("kernel ") + name + " with " + std::to_string(shape.grid.x) + " x " +
        std::to_string(shape.grid.y) + " x " + std::to_string(shape.grid.z) + " blocks of " +
        std::to_string(shape.block.x) + " x " + std::to_string(shape.block.y) + " x " +
        std::to_string(shape.block.z) + " threads and " + std::to_string(shape.shared_bytes) +
        " bytes of shared memory failed: " + cudaGetErrorString(error) + loading_advice(error));
  }
}

/// Enqueues the kernel on the stream, and copies the arguments. Throws BackendError with the
/// kernel's name if the launch fails. An error during execution surfaces in a later CUDA call.
template <typename... Parameters>
void launch(const Kernel<Parameters...>& kernel, const LaunchShape& shape, cudaStream_t stream,
            std::type_identity_t<Parameters>... arguments) {
#if defined(__CUDACC__)
  kernel.function<<<shape.grid, shape.block, shape.shared_bytes, stream>>>(arguments...);
#else
  fake_cuda::launch(kernel.name, shape.grid, shape.block, shape.shared_bytes, stream,
                    [function = kernel.function, arguments...] { function(arguments...); });
#endif
  check_launch(kernel.name, shape);
}

#if defined(__CUDACC__)
/// Returns whether kernels can overlap on the current GPU. Its compute capability does not tell:
/// the driver may have compiled older PTX for it, in which follow_previous_kernel() does nothing.
/// All kernels are built for the same targets, so any of them gives the answer.
inline bool kernels_can_overlap(const void* kernel) {
  constexpr int kFirstTarget = 90;
  constexpr int kFirstDriverThatCaptures = 12030;  // such launches in a graph
  static thread_local int asked = -1;
  static thread_local bool answer = false;
  int gpu = 0;
  if (cudaGetDevice(&gpu) != cudaSuccess) return false;
  if (gpu == asked) return answer;
  cudaFuncAttributes code{};
  int driver = 0;
  if (cudaFuncGetAttributes(&code, kernel) != cudaSuccess)
    return false;  // So will the launch fail.
  (void)cudaDriverGetVersion(&driver);
  asked = gpu;
  return answer = code.ptxVersion >= kFirstTarget && driver >= kFirstDriverThatCaptures;
}
#endif

/// Does the same as launch(), but from Hopper on the kernel may start before the stream's previous
/// one has ended (programmatic dependent launch). It must call follow_previous_kernel().
template <typename... Parameters>
void launch_overlapping(const Kernel<Parameters...>& kernel, const LaunchShape& shape,
                        cudaStream_t stream, std::type_identity_t<Parameters>... arguments) {
#if defined(__CUDACC__)
  if (!kernels_can_overlap(reinterpret_cast<const void*>(kernel.function))) {
    return launch(kernel, shape, stream, arguments...);
  }
  cudaLaunchAttribute overlap{};
  overlap.id = cudaLaunchAttributeProgrammaticStreamSerialization;
  overlap.val.programmaticStreamSerializationAllowed = 1;
  const cudaLaunchConfig_t config{shape.grid, shape.block, shape.shared_bytes, stream, &overlap, 1};
  (void)cudaLaunchKernelEx(&config, kernel.function, arguments...);
#else
  fake_cuda::launch(kernel.name, shape.grid, shape.block, shape.shared_bytes, stream,
                    [function = kernel.function, arguments...] {
                      function(arguments...);
                      simt::Executor::instance().require_wait_for_previous();
                    });
#endif
  check_launch(kernel.name, shape);
}

}  // namespace mergewise
