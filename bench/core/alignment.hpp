// SPDX-License-Identifier: Apache-2.0
// Defines the alignment of the buckets and messages that are laid out for NCCL.
#pragma once

#include <cstddef>

namespace mergewise {

/// NCCL moves 16 bytes at a time only between addresses that are multiples of 16. Otherwise it
/// moves single elements, which are bytes in an all-gather.
inline constexpr std::size_t kCollectiveAlignment = 16;

}  // namespace mergewise
