// SPDX-License-Identifier: Apache-2.0
// Ranks predicted strategies on each cluster, under both assumptions on the slowdown of compute.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <vector>

namespace mergewise {

/// Against published runs, one strategy's step relative to another's is off by 4 % in the median.
/// A smaller lead than this is therefore not certain.
inline constexpr double kCertainLead = 0.05;
/// Merging hardly matters if no strategy gains this share of DDP's step.
inline constexpr double kNotableGain = 0.02;

/// Returns the rankings without their sentences. There are none unless the cases were predicted
/// without the slowdown too. `verdict` needs its rows and the rankings of its jobs.
[[nodiscard]] std::vector<ClusterRanking> rank_clusters(std::span<const CaseRecord> cases,
                                                        const StrategyVerdict& verdict);

/// Returns the entries within kCertainLead of the best under either assumption, in their order,
/// except for those that lose to DDP's default under both.
[[nodiscard]] std::vector<ClusterEntry> leading_group(const std::vector<ClusterEntry>& entries);

}  // namespace mergewise
