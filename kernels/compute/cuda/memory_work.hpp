// SPDX-License-Identifier: Apache-2.0
// Replays memory-bound layers and embeddings on a GPU, and fills the input buffer. Each function
// enqueues a kernel on a CUDA stream, and throws BackendError if the launch fails.
#pragma once

#include "bench/core/dtype.hpp"
#include "kernels/compute/gemm_plan.hpp"

#include <cstddef>

struct CUstream_st;  // a cudaStream_t points to it

namespace mergewise {

/// Gathers fp32 rows from a table, or scatters gradients to it. Scattering adds to the table's
/// present contents, in any order.
void enqueue_lookup(const TableLookup& lookup, const float* inputs, float* outputs,
                    CUstream_st* stream);

/// Reads and writes the sweep's floats, four at a time, so its sizes must be multiples of 4. If it
/// is longer than its written period, several thread blocks write the same element, in any order.
void enqueue_sweep(const MemorySweep& sweep, const float* inputs, float* outputs,
                   CUstream_st* stream);

/// Fills `size` bytes with the values of gemm_input(), which are exact in every type.
void enqueue_inputs(std::byte* inputs, Bytes size, DType dtype, CUstream_st* stream);

}  // namespace mergewise
