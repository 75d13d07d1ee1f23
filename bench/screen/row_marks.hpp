// SPDX-License-Identifier: Apache-2.0
// Derives what the tables and the verdict of a screen both say about a strategy beside its figures.
#pragma once

#include "bench/result/result.hpp"
#include "bench/screen/screen_table.hpp"

#include <span>

namespace mergewise {

/// Returns what the most demanding of these cases of one strategy asks of a training.
[[nodiscard]] std::set<Footnote> footnotes_of(std::span<const CaseRecord> cases,
                                              const StrategyVerdict& verdict,
                                              std::span<const std::size_t> indices);

[[nodiscard]] bool is_any_distrusted(const StrategyVerdict& verdict,
                                     std::span<const std::size_t> indices);

/// Returns the mean hidden share of these cases, with a mark for each caveat, or "-".
[[nodiscard]] std::string hidden_cell(const StrategyVerdict& verdict,
                                      std::span<const std::size_t> indices);

/// Returns the term of the column "ratio" of these cases.
[[nodiscard]] Term ratio_term(std::span<const CaseRecord> cases);

}  // namespace mergewise
