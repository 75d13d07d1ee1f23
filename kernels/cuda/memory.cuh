// SPDX-License-Identifier: Apache-2.0
// Provides a device buffer that grows on demand, and a check for CUDA's error codes.
#pragma once

#include "bench/core/error.hpp"
#include "bench/device/cuda/runtime.cuh"

#include <cstddef>
#include <string>
#include <utility>

namespace mergewise {

/// Throws BackendError that says what failed and why.
inline void check_cuda(cudaError_t error, const std::string& what) {
  if (error == cudaSuccess) return;
  (void)cudaGetLastError();
  throw BackendError(what + " failed: " + cudaGetErrorString(error) +
                     "; check the device with nvidia-smi");
}

/// Owns memory on the current device. Growing discards the contents, and synchronizes the device
/// because it frees the old memory. A request that fits never synchronizes.
class DeviceMemory {
 public:
  DeviceMemory() = default;
  /// Borrows the caller's bytes, aligned to 256. They are never freed here, and cannot grow.
  DeviceMemory(std::byte* bytes, std::size_t size) : bytes_(bytes), size_(size), borrowed_(true) {}
  ~DeviceMemory() {
    if (!borrowed_ && bytes_ != nullptr) (void)cudaFree(bytes_);
  }
  DeviceMemory(DeviceMemory&& other) noexcept
      : bytes_(std::exchange(other.bytes_, nullptr)),
        size_(std::exchange(other.size_, 0)),
        borrowed_(std::exchange(other.borrowed_, false)) {}
  DeviceMemory& operator=(DeviceMemory&& other) noexcept {
    std::swap(bytes_, other.bytes_);
    std::swap(size_, other.size_);
    std::swap(borrowed_, other.borrowed_);
    return *this;
  }
  DeviceMemory(const DeviceMemory&) = delete;
  DeviceMemory& operator=(const DeviceMemory&) = delete;

  /// Returns at least `size` bytes, aligned to 256. Throws BackendError if the allocation fails.
  std::byte* at_least(std::size_t size) {
    if (size > size_) {
      MERGEWISE_CHECK(!borrowed_, "too little borrowed device memory");
      check_cuda(cudaFree(std::exchange(bytes_, nullptr)), "freeing device memory");
      size_ = 0;
      check_cuda(cudaMalloc(&bytes_, size),
                 "allocating " + std::to_string(size) + " bytes of device memory");
      size_ = size;
    }
    return bytes_;
  }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  std::byte* bytes_ = nullptr;
  std::size_t size_ = 0;
  bool borrowed_ = false;
};

}  // namespace mergewise
