// SPDX-License-Identifier: Apache-2.0
// Adds built-in strategies to a result that is repeated.
#pragma once

#include "bench/measure/repeat/stored_run.hpp"

#include <vector>

namespace mergewise {

/// Plans each strategy from the stored costs and layer times of every set that lacks it, and names
/// it in the config. A strategy that searches does so in the performance model, so every repetition
/// gets the same plan. Throws InputError for one that cannot be replayed, or whose collectives have
/// no stored cost. With `is_all`, the latter is only left out, with a note.
void add_strategies(StoredRun& run, const std::vector<ChoiceConfig>& strategies, bool is_all);

/// Returns the collective that the strategy needs and that an uncompressed set has no cost of.
[[nodiscard]] std::optional<Collective> missing_cost(const StoredRun& run,
                                                     const ChoiceConfig& strategy);

}  // namespace mergewise
