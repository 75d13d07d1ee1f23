// SPDX-License-Identifier: Apache-2.0
// Declares the simulated streams of the stand-in, which is a mock of CUDA and NCCL for PyTorch. It
// does all work at once, on host memory. Each stream stores the time at which it would be idle:
// events record that time, and waits sleep until it. All functions are thread-safe.
#pragma once

// As in CUDA's header, which the check of our headers may not have.
struct CUstream_st;
using cudaStream_t = CUstream_st*;

namespace mergewise::mock_cuda {

using Seconds = double;

[[nodiscard]] Seconds now();

/// The device that this thread has set.
[[nodiscard]] int& current_device();

/// Returns the time at which work that is launched now would begin.
[[nodiscard]] Seconds idle_at(cudaStream_t stream);
void keep_busy_until(cudaStream_t stream, Seconds time);

/// Returns a time that is not reached until the next call of end_stalled_work().
[[nodiscard]] Seconds stalled();
void end_stalled_work();

/// Ends the process. Carrying on without the work would give results that only look right.
[[noreturn]] void unsupported(const char* what);

}  // namespace mergewise::mock_cuda
