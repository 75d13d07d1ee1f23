// SPDX-License-Identifier: Apache-2.0
// 16-bit gradients as floats and back, on the host: compressors and checks work on floats.
#pragma once

#include "bench/core/dtype.hpp"

#include <cstdint>
#include <span>

namespace mergewise {

/// Each float gets the exact value of its half, an fp16 or a bf16.
void widen(DType dtype, const std::uint16_t* halves, std::span<float> floats);
/// Each half gets the number that is nearest to its float, ties to even.
void narrow(DType dtype, std::span<const float> floats, std::uint16_t* halves);
/// Each float becomes the nearest number of this type, which may be fp32 too.
void round_to(DType dtype, std::span<float> floats);

}  // namespace mergewise
