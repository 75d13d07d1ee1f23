// SPDX-License-Identifier: Apache-2.0
// Says in at most three sentences what several jobs show: what better buckets save, whether a paper
// beats a tuned DDP, and what compression or another runtime saves.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// The verdict must have its rankings and headlines. It gets no sentence if nothing was ranked.
[[nodiscard]] std::vector<std::string> answer_sentences(const StepEvidence& evidence,
                                                        const StrategyVerdict& verdict);

}  // namespace mergewise
