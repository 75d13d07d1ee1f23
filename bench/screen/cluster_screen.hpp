// SPDX-License-Identifier: Apache-2.0
// Fills the screen of a ranking that was predicted for described clusters.
#pragma once

#include "bench/result/result.hpp"
#include "bench/screen/screen.hpp"

#include <span>

namespace mergewise {

/// Fills all but the paths and the warnings on costs. The verdict must have a cluster.
[[nodiscard]] Screen cluster_screen(std::span<const CaseRecord> cases,
                                    const StrategyVerdict& verdict);

}  // namespace mergewise
