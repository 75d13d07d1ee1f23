// SPDX-License-Identifier: Apache-2.0
// What the primitive for_each_block() tells its function.
#pragma once

#include "kernels/primitives/host_device.hpp"

#include <cstdint>

namespace mergewise {

/// One of the `lanes` threads that work on a block of elements together. A CPU has one lane.
struct BlockShare {
  std::uint64_t block;
  std::uint32_t size;  ///< The number of elements in this block. The last block may have fewer.
  std::uint32_t lane;
  std::uint32_t lanes;
};

/// The size of a block that begins at one of n elements, where a full one has `full` < 2^31.
MERGEWISE_HD constexpr std::uint32_t block_size(std::uint64_t n, std::uint64_t full,
                                                std::uint64_t block) {
  const std::uint64_t left = n - block * full;
  return static_cast<std::uint32_t>(left < full ? left : full);
}

}  // namespace mergewise
