// SPDX-License-Identifier: Apache-2.0
// Tells from its flags whether a simulated job could run a case as it is predicted.
#pragma once

#include "bench/result/result.hpp"

namespace mergewise {

[[nodiscard]] inline bool exceeds_memory(const CaseRecord& record) {
  return record.outcome.flags.has(Flag::kExceedsMemory);
}

/// Returns whether the case's time leaves out communication that its memory depends on.
[[nodiscard]] inline bool lacks_its_gather(const CaseRecord& record) {
  return record.outcome.flags.has(Flag::kGatherNotCounted);
}

/// Returns whether the case gathers 16-bit weights for layers that compute in 32 bits.
[[nodiscard]] inline bool lacks_mixed_precision(const CaseRecord& record) {
  return record.outcome.flags.has(Flag::kNeedsMixedPrecision);
}

/// Returns whether the ranking of a cluster has found that the case sums the job's fp32 gradients
/// in 16 bits.
[[nodiscard]] inline bool rounds_gradients(const CaseRecord& record) {
  return record.outcome.flags.has(Flag::kRoundsGradients);
}

[[nodiscard]] inline bool is_ranked(const CaseRecord& record) {
  return !lacks_its_gather(record) && !lacks_mixed_precision(record) && !rounds_gradients(record);
}

}  // namespace mergewise
