// SPDX-License-Identifier: Apache-2.0
// Chooses what the ranking of a cluster tells its reader to do. A choice must pay whether or not
// communication slows compute down.
#pragma once

#include "bench/result/result.hpp"

#include <algorithm>
#include <optional>
#include <span>

namespace mergewise {

[[nodiscard]] inline double worse_of(const ChangePair& change) {
  return std::max(change.with_slowdown, change.without_slowdown);
}

/// Returns the `bucket_cap_mb` with which DDP builds the case's buckets, if it has a single one.
[[nodiscard]] std::optional<double> single_cap_mb(const CaseRecord& record);

/// Sets `best_for_ddp`, `changes_ddp` and `beyond_ddp`. The entries must have their places.
void choose_settings(ClusterRanking& ranking, std::span<const CaseRecord> cases);

}  // namespace mergewise
