// SPDX-License-Identifier: Apache-2.0
// Creates a stream with the highest priority, for callers that cannot include CUDA's headers.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"

#include <memory>

namespace mergewise {

/// The device must outlive the stream. Throws BackendError.
[[nodiscard]] std::unique_ptr<Stream> create_high_priority_stream(const CudaDevice& device);

}  // namespace mergewise
