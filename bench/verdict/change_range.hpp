// SPDX-License-Identifier: Apache-2.0
// Tells how a strategy fares in the single jobs behind its score, whose mean can hide a loss.
#pragma once

#include "bench/result/result.hpp"

#include <optional>
#include <span>
#include <string>

namespace mergewise {

/// The changes are fractions, against DDP's default with the same compressor.
struct ChangeRange {
  double least = 0;
  double greatest = 0;
  std::optional<std::size_t> worst_loss{};  ///< the case, if any is clearly slower
};

/// `index` is any case of the strategy. Returns nothing for the baseline, and without a score over
/// several jobs.
[[nodiscard]] std::optional<ChangeRange> change_range(std::span<const CaseRecord> cases,
                                                      const StrategyVerdict& verdict,
                                                      std::size_t index);

/// Returns a text such as "-20.1 to +3.0 %".
[[nodiscard]] std::string range_text(const ChangeRange& range);

}  // namespace mergewise
