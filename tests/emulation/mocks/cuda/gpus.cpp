// SPDX-License-Identifier: Apache-2.0
// Mocks the CUDA runtime's functions for devices, errors and kernel launches.
#include "tests/emulation/mocks/cuda/kernels.hpp"
#include "tests/emulation/mocks/cuda/state.hpp"
#include "tests/emulation/simt/executor.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

namespace mergewise::fake_cuda {
namespace {

constexpr unsigned kMaxGridYz = 65535;
constexpr unsigned kMaxGridX = 0x7FFFFFFF;
constexpr unsigned kMaxBlockZ = 64;
constexpr int kMultiprocessors = 132;

cudaError_t& last_error() {
  static thread_local cudaError_t error = cudaSuccess;
  return error;
}

std::size_t shared_limit() {
  const std::lock_guard lock(state().mutex);
  return std::max(simt::kMaxShared, state().allowed_shared[current_gpu()]);
}

bool is_gpu(int number) { return number >= 0 && number < state().gpus; }

}  // namespace

cudaError_t result(cudaError_t error) {
  if (error != cudaSuccess) last_error() = error;
  return error;
}

std::string& launch_fault() {
  static thread_local std::string fault;
  return fault;
}

void enqueue_kernel(const std::string& name, const dim3& grid, const dim3& block,
                    std::size_t shared_bytes, cudaStream_t stream,
                    const std::function<std::string()>& run, Job timing) {
  const simt::Dim3 blocks(grid.x, grid.y, grid.z);
  const simt::Dim3 threads(block.x, block.y, block.z);
  const bool valid = blocks.count() > 0 && grid.x <= kMaxGridX &&
                     std::max(grid.y, grid.z) <= kMaxGridYz && threads.count() > 0 &&
                     std::max(block.x, block.y) <= simt::kMaxThreads && block.z <= kMaxBlockZ &&
                     threads.count() <= simt::kMaxThreads && shared_bytes <= shared_limit();
  if (state().trouble == "old_driver") {
    result(cudaErrorUnsupportedPtxVersion);
    return;
  }
  if (state().trouble == "lost_holds" && name.contains("hold_kernel")) return;
  if (state().trouble == "lost_decodes" && name.contains("decode")) return;
  if (!valid) {
    result(cudaErrorInvalidConfiguration);
    return;
  }
  if (stream != nullptr && exists(stream) && stream->gpu != current_gpu()) {
    result(cudaErrorInvalidResourceHandle);
    return;
  }
  timing.work = [run] {
    launch_fault() = run();
    return launch_fault().empty() ? cudaSuccess : cudaErrorLaunchFailure;
  };
  enqueue({.name = "kernel " + name}, stream, timing);
}

void launch(const char* kernel, const dim3& grid, const dim3& block, std::size_t shared_bytes,
            cudaStream_t stream, const std::function<void()>& body) {
  enqueue_kernel(kernel, grid, block, shared_bytes, stream, [=] {
    return simt::Executor::instance().run(simt::Dim3(grid.x, grid.y, grid.z),
                                          simt::Dim3(block.x, block.y, block.z), shared_bytes,
                                          body);
  });
}

}  // namespace mergewise::fake_cuda

using namespace mergewise::fake_cuda;

cudaError_t cudaGetLastError() { return std::exchange(last_error(), cudaSuccess); }
cudaError_t cudaPeekAtLastError() { return last_error(); }

const char* cudaGetErrorString(cudaError_t error) {
  switch (error) {
    case cudaSuccess:
      return "no error";
    case cudaErrorInvalidValue:
      return "invalid argument";
    case cudaErrorMemoryAllocation:
      return "out of memory";
    case cudaErrorInvalidConfiguration:
      return "invalid configuration argument";
    case cudaErrorNoDevice:
      return "no CUDA-capable device is detected";
    case cudaErrorInvalidResourceHandle:
      return "invalid resource handle";
    case cudaErrorLaunchFailure:
      return launch_fault().empty() ? "unspecified launch failure" : launch_fault().c_str();
    default:
      return "some error";
  }
}

const char* cudaGetErrorName(cudaError_t error) {
  switch (error) {
    case cudaErrorMemoryAllocation:
      return "cudaErrorMemoryAllocation";
    case cudaErrorLaunchFailure:
      return "cudaErrorLaunchFailure";
    case cudaErrorNoDevice:
      return "cudaErrorNoDevice";
    default:
      return "cudaErrorOfSomeKind";
  }
}

cudaError_t cudaGetDeviceCount(int* count) {
  const cudaError_t error = note({.name = "cudaGetDeviceCount"});
  if (error == cudaSuccess) *count = state().gpus;
  return error;
}

cudaError_t cudaSetDevice(int device) {
  if (const cudaError_t error = note({.name = "cudaSetDevice"}); error != cudaSuccess) return error;
  if (!is_gpu(device)) return result(cudaErrorInvalidDevice);
  current_gpu() = device;
  return cudaSuccess;
}

cudaError_t cudaGetDevice(int* device) {
  const cudaError_t error = note({.name = "cudaGetDevice"});
  if (error == cudaSuccess) *device = current_gpu();
  return error;
}

cudaError_t cudaGetDeviceProperties(cudaDeviceProp* properties, int device) {
  const cudaError_t error = note({.name = "cudaGetDeviceProperties"});
  if (error != cudaSuccess) return error;
  if (!is_gpu(device)) return result(cudaErrorInvalidDevice);
  *properties = {};
  state().gpu_name.copy(properties->name, sizeof properties->name - 1);
  properties->uuid.bytes[0] = 0x5A;
  properties->uuid.bytes[15] = static_cast<char>(device);
  properties->totalGlobalMem = state().gpu_memory;
  properties->multiProcessorCount = kMultiprocessors;
  properties->l2CacheSize = state().l2_cache;
  properties->major = state().capability / 10;
  properties->minor = state().capability % 10;
  properties->warpSize = static_cast<int>(mergewise::simt::kWarpSize);
  return cudaSuccess;
}

cudaError_t cudaDeviceGetAttribute(int* value, cudaDeviceAttr attribute, int device) {
  const cudaError_t error = note({.name = "cudaDeviceGetAttribute"});
  if (error != cudaSuccess) return error;
  if (!is_gpu(device)) return result(cudaErrorInvalidDevice);
  switch (attribute) {
    case cudaDevAttrMultiProcessorCount:
      *value = kMultiprocessors;
      return cudaSuccess;
    case cudaDevAttrComputeCapabilityMajor:
      *value = state().capability / 10;
      return cudaSuccess;
    case cudaDevAttrComputeCapabilityMinor:
      *value = state().capability % 10;
      return cudaSuccess;
    default:
      return result(cudaErrorNotSupported);
  }
}

cudaError_t cudaDeviceGetStreamPriorityRange(int* least, int* greatest) {
  const cudaError_t error = note({.name = "cudaDeviceGetStreamPriorityRange"});
  if (error != cudaSuccess) return error;
  *least = 0;
  *greatest = -5;
  return cudaSuccess;
}

cudaError_t cudaFuncSetAttribute(const void* /*function*/, cudaFuncAttribute /*attribute*/,
                                 int value) {
  const cudaError_t error = note({.name = "cudaFuncSetAttribute", .bytes = value});
  if (error != cudaSuccess) return error;
  // These are the limits of a T4 and of an RTX 3090, the lowest of their generations.
  if (value > (state().capability < 80 ? 64 : 99) << 10) return result(cudaErrorInvalidValue);
  const std::lock_guard lock(state().mutex);
  state().allowed_shared[current_gpu()] = static_cast<std::size_t>(value);
  return cudaSuccess;
}

cudaError_t cudaDeviceSynchronize() {
  const cudaError_t error = note({.name = "cudaDeviceSynchronize"});
  if (error != cudaSuccess) return error;
  return reject_in_capture() == cudaSuccess ? finish_gpu() : cudaErrorStreamCaptureUnsupported;
}

cudaError_t cudaRuntimeGetVersion(int* version) {
  *version = CUDART_VERSION;
  return cudaSuccess;
}

cudaError_t cudaDriverGetVersion(int* version) {
  *version = CUDART_VERSION;
  if (state().gpus == 0) *version = 0;
  return cudaSuccess;
}
