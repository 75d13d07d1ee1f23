// SPDX-License-Identifier: Apache-2.0
// Defines the flags that a simulated case gets if its job could not run it as predicted.
#pragma once

#include "bench/result/result.hpp"

#include <algorithm>

namespace mergewise {

inline constexpr const char* kExceedsMemory = "exceeds_memory";
inline constexpr const char* kGatherNotCounted = "gather_not_counted";
inline constexpr const char* kNeedsMixedPrecision = "needs_mixed_precision";
inline constexpr const char* kRoundsGradients = "rounds_gradients";
inline constexpr const char* kSendsEachMicroBatch = "sends_each_micro_batch";

[[nodiscard]] inline bool exceeds_memory(const CaseRecord& record) {
  return std::ranges::count(record.flags, kExceedsMemory) > 0;
}

/// Returns whether the case's time leaves out communication that its memory depends on.
[[nodiscard]] inline bool lacks_its_gather(const CaseRecord& record) {
  return std::ranges::count(record.flags, kGatherNotCounted) > 0;
}

/// Returns whether the case gathers 16-bit weights for layers that compute in 32 bits.
[[nodiscard]] inline bool lacks_mixed_precision(const CaseRecord& record) {
  return std::ranges::count(record.flags, kNeedsMixedPrecision) > 0;
}

/// Returns whether the ranking of a cluster has found that the case sums the job's fp32 gradients
/// in 16 bits.
[[nodiscard]] inline bool rounds_gradients(const CaseRecord& record) {
  return std::ranges::count(record.flags, kRoundsGradients) > 0;
}

[[nodiscard]] inline bool is_ranked(const CaseRecord& record) {
  return !lacks_its_gather(record) && !lacks_mixed_precision(record) && !rounds_gradients(record);
}

}  // namespace mergewise
