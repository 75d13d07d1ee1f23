// SPDX-License-Identifier: Apache-2.0
// Measures how long each layer's GEMMs and memory-bound operations take on this CPU. For
// comparison, it also measures the machine's ceilings: its peak GEMM rate and memory bandwidth.
#pragma once

#include "bench/core/units.hpp"
#include "bench/device/host/host_memory.hpp"
#include "workloads/layer_work.hpp"

#include <string>
#include <vector>

namespace mergewise {

struct TimingSettings {
  int repetitions = 9;           ///< timed forward and backward passes, after one warm-up; >= 1
  Nanoseconds budget_ns = 15e9;  ///< no repetition begins after this much time
  /// The sizes n of the n x n x n GEMMs that measure the ceiling. There is at least one.
  std::vector<int> square_sizes{256, 512, 1024};
  /// The bytes that the bandwidth measurement moves. Half are read and half are written, and each
  /// half is much larger than a last-level cache.
  Bytes swept_bytes = Bytes{1} << 29;
};

/// Medians over the repetitions.
struct LayerTime {
  Nanoseconds forward_ns = 0;
  Nanoseconds backward_ns = 0;  ///< weight and input gradients together
};

struct LayerMeasurement {
  std::vector<LayerTime> layers;  ///< in forward order
  std::vector<LayerTime> passes;  ///< all layers together, by repetition
  LayerTime pass;                 ///< the median of `passes`
  double gemm_flops_per_s = 0;    ///< the fastest square GEMM
  double copy_bytes_per_s = 0;    ///< the fastest sweep, bytes read and written
  int threads = 1;                ///< for GEMMs; sweeps and lookups use one
  std::string blas;               ///< library, version and the kernels it chose
};

/// Runs the whole model repeatedly on the calling thread, as the compute mode `gemm` does, and
/// takes a timestamp after each layer. The ceilings are measured before every pass and after the
/// last, and the highest rates are kept. GEMMs use one thread unless OpenBLAS's environment
/// variables set a number. Throws BackendError before anything runs if the buffers of the model and
/// of the ceilings together need more than `available`.
[[nodiscard]] LayerMeasurement measure_layer_times(const std::vector<LayerWork>& layers,
                                                   const TimingSettings& settings = {},
                                                   Bytes available = available_memory());

}  // namespace mergewise
