// SPDX-License-Identifier: Apache-2.0
// Mocks the CUDA runtime's devices and their memory. MOCK_CUDA_GPUS sets the number of devices.
#include "tests/emulation/cuda_torch/mock_cuda/streams.hpp"

#include <cuda_runtime_api.h>

#include <cstdlib>
#include <cstring>
#include <iterator>
#include <map>
#include <mutex>

namespace mergewise::mock_cuda {
namespace {

constexpr std::size_t kDeviceBytes = std::size_t{1} << 30;
constexpr std::size_t kAlignment = 512;
constexpr int kHost = -1;

struct Block {
  int device = 0;
  std::size_t bytes = 0;
};

struct Memory {
  std::mutex mutex;
  std::map<const char*, Block> blocks;
  std::map<int, std::size_t> used;
};

/// It is never destroyed, since PyTorch's threads outlive static objects.
Memory& memory() {
  static auto* const kMemory = new Memory;
  return *kMemory;
}

cudaError_t allocate(void** pointer, std::size_t bytes, int device) {
  const std::lock_guard lock(memory().mutex);
  std::size_t& used = memory().used[device];
  if (device != kHost && bytes > kDeviceBytes - used) return cudaErrorMemoryAllocation;
  *pointer = std::aligned_alloc(kAlignment, (bytes / kAlignment + 1) * kAlignment);
  if (*pointer == nullptr) return cudaErrorMemoryAllocation;
  memory().blocks[static_cast<const char*>(*pointer)] = {device, bytes};
  used += bytes;
  return cudaSuccess;
}

}  // namespace

extern "C" {

cudaError_t cudaGetDeviceCount(int* count) {
  const char* const given = std::getenv("MOCK_CUDA_GPUS");
  *count = given != nullptr ? std::atoi(given) : 4;
  return cudaSuccess;
}

cudaError_t cudaGetDevice(int* device) {
  *device = current_device();
  return cudaSuccess;
}

cudaError_t cudaSetDevice(int device) {
  current_device() = device;
  return cudaSuccess;
}

cudaError_t cudaGetLastError() { return cudaSuccess; }

cudaError_t cudaPeekAtLastError() { return cudaSuccess; }

cudaError_t cudaDriverGetVersion(int* version) {
  *version = CUDART_VERSION;
  return cudaSuccess;
}

cudaError_t cudaGetDeviceProperties(cudaDeviceProp* properties, int device) {
  *properties = {};
  std::strcpy(properties->name, "Stand-in GPU");
  properties->major = 9;
  properties->totalGlobalMem = kDeviceBytes;
  properties->pciBusID = device;
  properties->multiProcessorCount = 132;
  properties->warpSize = 32;
  properties->maxThreadsPerBlock = 1024;
  properties->maxThreadsPerMultiProcessor = 2048;
  return cudaSuccess;
}

cudaError_t cudaDeviceGetAttribute(int* value, cudaDeviceAttr /*attribute*/, int /*device*/) {
  *value = 0;
  return cudaSuccess;
}

cudaError_t cudaDeviceCanAccessPeer(int* can, int /*device*/, int /*peer*/) {
  *can = 0;
  return cudaSuccess;
}

cudaError_t cudaDeviceGetStreamPriorityRange(int* least, int* greatest) {
  *least = 0;
  *greatest = -5;
  return cudaSuccess;
}

cudaError_t cudaMalloc(void** pointer, std::size_t bytes) {
  return allocate(pointer, bytes, current_device());
}

cudaError_t cudaHostAlloc(void** pointer, std::size_t bytes, unsigned /*flags*/) {
  return allocate(pointer, bytes, kHost);
}

cudaError_t cudaFree(void* pointer) {
  if (pointer == nullptr) return cudaSuccess;
  const std::lock_guard lock(memory().mutex);
  const auto block = memory().blocks.extract(static_cast<const char*>(pointer));
  if (block.empty()) return cudaErrorInvalidValue;
  memory().used[block.mapped().device] -= block.mapped().bytes;
  std::free(pointer);
  return cudaSuccess;
}

cudaError_t cudaFreeHost(void* pointer) { return cudaFree(pointer); }

cudaError_t cudaPointerGetAttributes(cudaPointerAttributes* attributes, const void* pointer) {
  const std::lock_guard lock(memory().mutex);
  *attributes = {};
  const auto* const address = static_cast<const char*>(pointer);
  const auto next = memory().blocks.upper_bound(address);
  if (next == memory().blocks.begin()) return cudaSuccess;
  const auto& [start, block] = *std::prev(next);
  if (address < start + block.bytes) {
    attributes->device = block.device;
    attributes->type = block.device == kHost ? cudaMemoryTypeHost : cudaMemoryTypeDevice;
  }
  return cudaSuccess;
}

cudaError_t cudaMemGetInfo(std::size_t* left, std::size_t* total) {
  const std::lock_guard lock(memory().mutex);
  *total = kDeviceBytes;
  *left = kDeviceBytes - memory().used[current_device()];
  return cudaSuccess;
}

cudaError_t cudaMemcpyAsync(void* to, const void* from, std::size_t bytes, cudaMemcpyKind /*kind*/,
                            cudaStream_t /*stream*/) {
  std::memmove(to, from, bytes);
  return cudaSuccess;
}

cudaError_t cudaMemsetAsync(void* pointer, int value, std::size_t bytes, cudaStream_t /*stream*/) {
  std::memset(pointer, value, bytes);
  return cudaSuccess;
}

cudaError_t cudaLaunchKernel(const void* /*kernel*/, dim3 /*grid*/, dim3 /*block*/,
                             void** /*arguments*/, std::size_t /*shared_bytes*/,
                             cudaStream_t /*stream*/) {
  unsupported("a kernel outside of the operators of host_operators.py");
}

// PyTorch looks for these three in the driver, libcuda.so.1.
int cuInit(unsigned /*flags*/) { return 0; }

int cuDevicePrimaryCtxGetState(int /*device*/, unsigned* flags, int* active) {
  *flags = 0;
  *active = 1;
  return 0;
}

int cuCtxGetCurrent(void** context) {
  *context = &memory();
  return 0;
}

}  // extern "C"
}  // namespace mergewise::mock_cuda
