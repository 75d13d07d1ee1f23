// SPDX-License-Identifier: Apache-2.0
// Detects stragglers from the timestamps of recorded iterations. The functions are pure.
// A rank arrives at a bucket when the bucket's gradients are ready to be sent. The start of the
// collective would hide a straggler, because on a busy link it follows the previous collective on
// all ranks alike.
#pragma once

#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/result/host_records.hpp"
#include "bench/runtime/replay/spans.hpp"

#include <optional>
#include <vector>

namespace mergewise {

/// Returns each rank's delays in one case, as medians over the iterations. Returns nothing for a
/// single rank or without buckets.
[[nodiscard]] std::optional<Arrivals> arrivals_of(const std::vector<RankStamps>& ranks);

/// Returns a finding for each host with stragglers in these cases. A straggler lags the median rank
/// in nine of ten iterations, by at least 2 ms, three times the clock error, and 2 % of the
/// iteration. On `oversubscribed` cores some rank must be late, so the last threshold is 25 %.
[[nodiscard]] std::vector<Finding> find_stragglers(
    const std::vector<const std::vector<RankStamps>*>& cases, const HostList& hosts,
    bool oversubscribed);

}  // namespace mergewise
