// SPDX-License-Identifier: Apache-2.0
// Declares kernels that delay a stream by the GPU's own clock. The enqueue functions throw
// BackendError if their kernel cannot be launched.
#pragma once

#include <cuda_runtime_api.h>

#include <cstdint>

namespace mergewise {

/// The oldest compute capability that kernels were compiled for: 80 stands for 8.0.
[[nodiscard]] int oldest_capability();

/// Writes the clock to device memory when the stream comes to it.
void enqueue_stamp(std::uint64_t* stamp, cudaStream_t stream);
/// Blocks the stream until the clock is `delay` ns past the stamp. The waiting kernel has `blocks`
/// thread blocks of one thread each.
void enqueue_hold(const std::uint64_t* stamp, std::uint64_t delay, cudaStream_t stream,
                  int blocks = 1);

}  // namespace mergewise
