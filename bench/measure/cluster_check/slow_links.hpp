// SPDX-License-Identifier: Apache-2.0
// Finds links that are much slower than the others, and decides whether a host or a single link is
// at fault. The functions are pure.
#pragma once

#include "bench/result/host_records.hpp"

#include <cstddef>
#include <vector>

namespace mergewise {

/// A link is reported only if it was bad in this many measurements. A busy host may halve a rate
/// several times in a row. It rarely cuts a rate to a fifth, so such a very bad link needs fewer
/// tries.
inline constexpr int kTriesOfABadLink = 10;
inline constexpr int kTriesOfAVeryBadLink = 4;

/// Returns the indices of links that look bad but need more tries to rule out noise, worst first.
[[nodiscard]] std::vector<std::size_t> doubtful_links(const std::vector<LinkRate>& links);

/// Reports links with less than half the others' rate, or with ten times their latency and at least
/// 2 ms more. Doubtful links are omitted. If all links of a host are bad, it reports the host
/// instead.
[[nodiscard]] std::vector<Finding> link_findings(const std::vector<LinkRate>& links);

}  // namespace mergewise
