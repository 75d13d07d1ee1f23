// SPDX-License-Identifier: Apache-2.0
// Defines the flags that a simulated case gets from the check of its GPU's memory.
#pragma once

#include "bench/result/result.hpp"

#include <algorithm>

namespace mergewise {

inline constexpr const char* kExceedsMemory = "exceeds_memory";
inline constexpr const char* kGatherNotCounted = "gather_not_counted";

[[nodiscard]] inline bool exceeds_memory(const CaseRecord& record) {
  return std::ranges::count(record.flags, kExceedsMemory) > 0;
}

/// Returns false if the case's time leaves out communication that its memory depends on.
[[nodiscard]] inline bool is_ranked(const CaseRecord& record) {
  return std::ranges::count(record.flags, kGatherNotCounted) == 0;
}

}  // namespace mergewise
