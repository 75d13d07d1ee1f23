// SPDX-License-Identifier: Apache-2.0
// Describes the flag with which a message of the C interface says that its gradient was not finite.
#pragma once

#include "kernels/primitives/host_device.hpp"

#include <cstdint>

namespace mergewise {

/// These bits are NaN in fp32, fp16 and bf16, so the flag also survives an all-reduce.
inline constexpr std::uint64_t kOverflowed = ~std::uint64_t{0};

/// A non-owning view of the flags of the received messages. By default there are none.
struct OverflowFlags {
  const std::uint64_t* first = nullptr;
  std::uint64_t stride = 0;  ///< in words
  std::uint32_t count = 0;

  /// Returns whether one of the flags begin, begin + step, and so on is set.
  MERGEWISE_HD bool any(std::uint32_t begin = 0, std::uint32_t step = 1) const {
    std::uint64_t all = 0;
    for (std::uint32_t j = begin; j < count; j += step) all |= first[j * stride];
    return all != 0;
  }
};

}  // namespace mergewise
