// SPDX-License-Identifier: Apache-2.0
// Names the arithmetic of a GPU's GEMMs and convolutions.
#pragma once

#include "bench/core/dtype.hpp"

namespace mergewise {

enum class GemmPrecision {
  kFp32,
  kTf32,  ///< fp32 in memory; the tensor cores read ten mantissa bits
  kBf16,  ///< bf16 in memory, accumulated in fp32
  kFp16   ///< fp16 in memory, accumulated in fp32
};

/// Returns the type of the elements in memory.
[[nodiscard]] constexpr DType stored_as(GemmPrecision precision) {
  if (precision == GemmPrecision::kBf16) return DType::kBfloat16;
  return precision == GemmPrecision::kFp16 ? DType::kFloat16 : DType::kFloat32;
}

/// Returns "fp32", "tf32", "bf16" or "fp16".
[[nodiscard]] inline const char* to_string(GemmPrecision precision) {
  return precision == GemmPrecision::kTf32 ? "tf32" : name_of(stored_as(precision));
}

}  // namespace mergewise
