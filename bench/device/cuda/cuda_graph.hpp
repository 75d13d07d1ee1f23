// SPDX-License-Identifier: Apache-2.0
// Captures the work of several CUDA streams as one CUDA graph, which can be launched repeatedly.
#pragma once

#include "bench/device/cuda/cuda_stream.hpp"
#include "bench/device/device.hpp"

#include <functional>
#include <memory>
#include <vector>

namespace mergewise {

/// Calls `enqueue` and returns the work that it put on `streams` as a graph. The streams' GPU must
/// be the current one. Every capture needs a different `number`.
[[nodiscard]] std::unique_ptr<Graph> capture_graph(const std::vector<CudaStream*>& streams,
                                                   CaptureNumber number,
                                                   const std::function<void()>& enqueue,
                                                   GpuRank where);

}  // namespace mergewise
