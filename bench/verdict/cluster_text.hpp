// SPDX-License-Identifier: Apache-2.0
// Puts the predicted ranking on a cluster into sentences.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Sets the ranking's title, conclusion and notes.
void add_sentences(ClusterRanking& ranking, std::span<const CaseRecord> cases,
                   const StrategyVerdict& verdict);

/// Names the ranks, GPU, network, compressor and ratio of the ranking that has this case.
[[nodiscard]] std::string cluster_name(const CaseRecord& record);

/// Returns the conclusion's sentences on the leaders, and on the fastest that DDP can follow.
[[nodiscard]] std::string leaders_text(const ClusterRanking& ranking);

}  // namespace mergewise
