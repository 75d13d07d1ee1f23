// SPDX-License-Identifier: Apache-2.0
// Groups the rows of a cluster's ranking by what they send, so that like is compared with like.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <vector>

namespace mergewise {

/// The groups with fp32 come first, and the lossy ones last. Where the bytes are not counted, only
/// the rows without a place stand apart.
[[nodiscard]] std::vector<EntryGroup> entry_groups(const ClusterRanking& ranking,
                                                   std::span<const CaseRecord> cases);

/// Returns whether the hook's scores are against another baseline than those of the other rows.
[[nodiscard]] bool hook_has_own_baseline(const ClusterRanking& ranking,
                                         std::span<const CaseRecord> cases);

}  // namespace mergewise
