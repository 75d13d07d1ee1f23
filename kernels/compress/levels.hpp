// SPDX-License-Identifier: Apache-2.0
// Codes of a few levels, rounded up or down by chance so that their mean is the value.
#pragma once

#include "kernels/compress/coded.hpp"
#include "kernels/compress/scales.hpp"

#include <cmath>

namespace mergewise {

/// Turns every finite number into 0 where the scale is 0, without a branch for each element.
MERGEWISE_HD inline float divisor_of(float scale) {
  return scale > 0 ? scale : float_of(0x7F800000);
}

/// QSGD's (Alistarh et al., section 3.1, with the 2-norm): a signed byte for each element, and the
/// norm of each bucket. Buckets are the group's "tensors" here.
struct QuantisedLevels : WithResidual {
  static constexpr unsigned kBits = 8;
  static constexpr Draws kDraws = Draws::kAll;
  static constexpr std::size_t kScales = 1;
  static constexpr std::size_t kSums = 1;
  static constexpr bool kNeedsLargest = false;
  static constexpr float kLevels = 127;
  using Sum = SumOfSquares;
  struct Scale {
    float norm;
  };

  MERGEWISE_HD static Scale scale_from(const double* sums, float, std::uint64_t) {
    return {finite_scale(std::sqrt(sums[0]))};
  }
  MERGEWISE_HD static void store_scale(Scale scale, std::byte* scales, std::uint32_t tensor) {
    store(scales, tensor, scale.norm);
  }
  MERGEWISE_HD static Scale scale(const std::byte* scales, std::uint32_t tensor) {
    return {load<float>(scales, tensor)};
  }
  /// 0 where the norm is; the draw decides between the levels beside 127 |x| / norm.
  MERGEWISE_HD static unsigned code(Scale scale, float x, std::uint32_t draw) {
    // No magnitude exceeds the norm. The difference is exact wherever it is positive.
    const float exact = kLevels * (absolute(x) / divisor_of(scale.norm));
    const float level = ceilf(exact - unit_of(draw));
    return static_cast<unsigned>(static_cast<std::int32_t>(copysignf(level, x))) & 0xFFU;
  }
  MERGEWISE_HD static float decoded(Scale scale, unsigned code) {
    return scale.norm / kLevels * static_cast<float>(static_cast<std::int8_t>(code));
  }
};

/// TernGrad's: two bits for each element (0, 1: +1, 2: -1), and for each tensor the largest
/// magnitude after clipping at 2.5 standard deviations. These are deviations from zero, which
/// gradients scatter around: from their mean, a tensor of nearly equal elements would be clipped
/// away.
struct TernaryLevels : WithResidual {
  static constexpr unsigned kBits = 2;
  static constexpr Draws kDraws = Draws::kAll;
  static constexpr std::size_t kScales = 1;
  static constexpr std::size_t kSums = 2;  // the second one: room for a limit and a maximum
  static constexpr bool kNeedsLargest = true;
  static constexpr float kClip = 2.5F;
  struct Scale {
    float largest;
  };
  struct Sum {
    MERGEWISE_HD Sums<float, 1> operator()(float x) const { return {{x * x}}; }
  };

  MERGEWISE_HD static Scale scale_from(const double* sums, float largest, std::uint64_t count) {
    const double mean_square = sums[0] / static_cast<double>(count);
    // Squares of tiny numbers are 0: nothing is clipped then.
    const float limit = sums[0] > 0 ? finite_scale(kClip * std::sqrt(mean_square)) : kLargestFloat;
    return {smaller(largest, limit)};
  }
  MERGEWISE_HD static void store_scale(Scale scale, std::byte* scales, std::uint32_t tensor) {
    store(scales, tensor, scale.largest);
  }
  MERGEWISE_HD static Scale scale(const std::byte* scales, std::uint32_t tensor) {
    return {load<float>(scales, tensor)};
  }
  /// What was clipped counts as the largest: no other magnitude is above it.
  MERGEWISE_HD static unsigned code(Scale scale, float x, std::uint32_t draw) {
    const bool sent = unit_of(draw) < absolute(x) / divisor_of(scale.largest);
    return sent ? 1 + (bits_of(x) >> 31) : 0;
  }
  MERGEWISE_HD static float decoded(Scale scale, unsigned code) {
    return code == 0 ? 0 : code == 1 ? scale.largest : -scale.largest;
  }
};

}  // namespace mergewise
