// SPDX-License-Identifier: Apache-2.0
// Replays a model's layers on the CPU, with real GEMMs in OpenBLAS and real memory-bound
// operations.
#pragma once

#include "bench/device/host/host_memory.hpp"
#include "kernels/compute/compute.hpp"
#include "workloads/layer_work.hpp"

#include <memory>
#include <string>
#include <vector>

namespace mergewise {

/// `layers` are in forward order, and each is one forward step. `backward_layers[i]` lists the
/// layers whose backward work makes tensor i ready.
/// A layer with GEMMs runs them. A convolution runs as an implicit GEMM, in blocks of rows that
/// cover as much memory as its activations. An embedding gathers rows and scatters gradients. Any
/// other layer reads half of its bytes and writes the other half. Weights, saved activations and
/// weight gradients come from memory, and not from the cache.
/// The result must outlive the work that it enqueued. Throws BackendError with the size, before
/// anything runs, if the buffers exceed the free memory of the machine or its cgroup. Throws
/// UnsupportedError if a GEMM exceeds BLAS's 32-bit dimensions.
///
/// GEMMs use the number of threads in OPENBLAS_NUM_THREADS, GOTO_NUM_THREADS or OMP_NUM_THREADS, in
/// this order. The default is one, because the ranks of a host share its cores.
[[nodiscard]] std::unique_ptr<Compute> make_gemm_compute(
    const std::vector<LayerWork>& layers, std::vector<std::vector<std::size_t>> backward_layers);
/// Throws BackendError if `ranks` (>= 1) processes on this host, each with its buffers plus
/// `gradients` bytes, need more than `available`. Throws UnsupportedError for too large a GEMM.
void check_gemm_memory(const std::vector<LayerWork>& layers, Bytes gradients, int ranks,
                       Bytes available = available_memory());
/// Returns the number of threads that GEMMs use on each rank.
[[nodiscard]] int gemm_threads();
/// Names the library of the GEMMs and its kernels. Throws UnsupportedError if it cannot be loaded.
[[nodiscard]] std::string gemm_library();

}  // namespace mergewise
