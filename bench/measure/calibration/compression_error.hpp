// SPDX-License-Identifier: Apache-2.0
// Estimates a compressor's error, which is the distance between the mean that it decompresses and
// the exact mean of the gradients.
#pragma once

#include "bench/core/compressor_spec.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/result/result.hpp"

#include <cstddef>
#include <optional>
#include <vector>

namespace mergewise {

inline constexpr int kErrorRanks = 4;       ///< the number of ranks whose gradients are averaged
inline constexpr float kErrorScales = 100;  ///< the ratio of the magnitudes of adjacent layers
/// the approximate number of elements in all tensors together
inline constexpr std::size_t kErrorElements = std::size_t{1} << 18;

/// Returns the relative error of one iteration with the plan's buckets, starting with an empty
/// error-feedback state.
/// The gradients are synthetic and deterministic. Each element is the sum of two normal numbers,
/// one shared by all ranks and one of the rank's own, and every other layer is scaled by 0.01.
/// Tensors are truncated to about kErrorElements in total. The gradients and the decompressed mean
/// are rounded to `grad_dtype`. int8 and int4 exchange flat.
/// Returns nothing without compression, for majority-vote compressors, and if the tensors have no
/// elements. The call takes tens of milliseconds and is thread-safe.
[[nodiscard]] std::optional<CompressionError> compression_error(
    const CompressorSpec& spec, const MergePlan& plan, const std::vector<ProfileTensor>& tensors,
    DType grad_dtype = DType::kFloat32);

}  // namespace mergewise
