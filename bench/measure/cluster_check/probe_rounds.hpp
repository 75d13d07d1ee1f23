// SPDX-License-Identifier: Apache-2.0
// Schedules link measurements in rounds. The host pairs of one round are measured at the same time.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

namespace mergewise {

using HostPair = std::pair<std::size_t, std::size_t>;  ///< the lower number first
/// No host is in two pairs of a round, so that each has its link for itself.
using Round = std::vector<HostPair>;

inline constexpr std::size_t kMaxRounds = 64;

/// Schedules every pair once for up to kMaxRounds hosts. For more hosts it returns kMaxRounds
/// rounds of distinct random pairs, which are the same on every rank.
[[nodiscard]] std::vector<Round> all_host_pairs(std::size_t hosts);

/// Schedules each pair of hosts that have adjacent ranks in the ring, once.
[[nodiscard]] std::vector<Round> neighbour_pairs(const std::vector<std::size_t>& host_of_rank);

}  // namespace mergewise
