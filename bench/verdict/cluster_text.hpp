// SPDX-License-Identifier: Apache-2.0
// Puts the predicted ranking on a cluster into sentences, and lays it out for the terminal.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Sets the ranking's title, conclusion and notes.
void add_sentences(ClusterRanking& ranking, std::span<const CaseRecord> cases,
                   const StrategyVerdict& verdict);

/// Returns the jobs, the scores and the conclusion of each cluster, or "" if there is none.
[[nodiscard]] std::string cluster_tables(std::span<const CaseRecord> cases,
                                         const StrategyVerdict& verdict);

}  // namespace mergewise
