// SPDX-License-Identifier: Apache-2.0
// Declares the kernel that replaces a collective on a single GPU. It takes the thread blocks, the
// memory bandwidth and the time that NCCL's kernel would take.
#pragma once

#include <cuda_runtime_api.h>

#include <cstddef>
#include <cstdint>

namespace mergewise {

/// NCCL takes two channels on a slow network, and each holds an SM.
inline constexpr unsigned kSlowNetworkBlocks = 2;

/// Counts the emulated collectives. It is in device memory, because graphs relaunch the kernel
/// without the host.
struct OccupationCounts {
  std::uint64_t ended = 0;
  std::uint64_t overran = 0;     ///< those of them that took longer than they should
  std::uint64_t overrun_ns = 0;  ///< by how much, in total
};

/// The load that a collective puts on its GPU.
struct Occupation {
  std::byte* data = nullptr;   ///< read and written back unchanged
  std::size_t size = 0;        ///< its bytes
  std::uint64_t moved = 0;     ///< bytes to read and write, in several passes if above `size`
  std::uint64_t duration = 0;  ///< the kernel's minimum duration in ns
  OccupationCounts* counts = nullptr;
  std::size_t shared_bytes = 0;  ///< of each block, from reserve_shared_memory()
  /// A stamp in device memory from which `duration` counts. With null it counts from the start.
  const std::uint64_t* since = nullptr;
};

/// Allows the kernel as much shared memory as NCCL's takes, and returns the bytes. `capability` is
/// the current GPU's, where 75 stands for 7.5. Throws BackendError.
[[nodiscard]] std::size_t reserve_shared_memory(int capability);

/// Throws BackendError when the kernel cannot be launched.
void occupy(const Occupation& occupation, unsigned blocks, cudaStream_t stream);

}  // namespace mergewise
