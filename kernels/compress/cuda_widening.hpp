// SPDX-License-Identifier: Apache-2.0
// widening.hpp on CUDA: the same bits, but for the payload of a NaN.
#pragma once

#include "bench/core/dtype.hpp"

#include <cstdint>
#include <span>

struct CUstream_st;

namespace mergewise {

/// Both arrays are in the device's memory. Throws BackendError where the kernel cannot be launched.
void enqueue_widening(DType dtype, const std::uint16_t* halves, std::span<float> floats,
                      CUstream_st* stream);
void enqueue_narrowing(DType dtype, std::span<const float> floats, std::uint16_t* halves,
                       CUstream_st* stream);

}  // namespace mergewise
