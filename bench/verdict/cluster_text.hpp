// SPDX-License-Identifier: Apache-2.0
// Puts the predicted ranking on a cluster into sentences.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Sets the members of the ranking that are printed as they are.
void add_sentences(ClusterRanking& ranking, std::span<const CaseRecord> cases,
                   const StrategyVerdict& verdict);

/// Names the ranks, GPU, network and ratio of the ranking that has this case.
[[nodiscard]] std::string cluster_name(const CaseRecord& record);

/// These return the conclusion's sentences on what to set and on the leaders, and those on the rows
/// that round gradients. The latter may be "".
[[nodiscard]] std::string lossless_finding(const ClusterRanking& ranking,
                                           std::span<const CaseRecord> cases,
                                           const StrategyVerdict& verdict);
[[nodiscard]] std::string lossy_finding(const ClusterRanking& ranking,
                                        std::span<const CaseRecord> cases,
                                        const StrategyVerdict& verdict);

}  // namespace mergewise
