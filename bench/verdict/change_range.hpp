// SPDX-License-Identifier: Apache-2.0
// Tells how a strategy fares in the single jobs, since a mean or a count of wins can hide a loss.
#pragma once

#include "bench/result/result.hpp"

#include <optional>
#include <span>
#include <string>
#include <utility>

namespace mergewise {

/// Each change comes with its case. Returns nothing if there is none.
[[nodiscard]] std::optional<ChangeRange> range_of_changes(
    std::span<const std::pair<std::size_t, StepChange>> changes);

/// Returns the range against DDP's default with the same compressor, over the jobs of the score or
/// else over all. `index` is any case of the strategy. Returns nothing for the baseline, and for
/// fewer than two jobs.
[[nodiscard]] std::optional<ChangeRange> change_range(std::span<const CaseRecord> cases,
                                                      const StrategyVerdict& verdict,
                                                      std::size_t index);

/// Returns a text such as "-20.1 to +3.0 %".
[[nodiscard]] std::string range_text(const ChangeRange& range);

}  // namespace mergewise
