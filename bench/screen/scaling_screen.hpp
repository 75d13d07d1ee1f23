// SPDX-License-Identifier: Apache-2.0
// Lays out the tables of a run that scales, and those of --baseline against its rivals.
#pragma once

#include "bench/result/result.hpp"
#include "bench/screen/screen_table.hpp"

#include <span>

namespace mergewise {

/// Networks that do not fit into `width` together get further tables.
[[nodiscard]] std::vector<ScreenTable> scaling_screen_tables(std::span<const CaseRecord> cases,
                                                             const StrategyVerdict& verdict,
                                                             std::size_t width);

/// Returns none without --baseline.
[[nodiscard]] std::vector<ScreenTable> rivals_screen_tables(std::span<const CaseRecord> cases,
                                                            const StrategyVerdict& verdict);

}  // namespace mergewise
