// SPDX-License-Identifier: Apache-2.0
// Improves plans in a model whose collectives get faster once the layers have ended. A bucket's
// time then depends on the rest of the plan, so no search over prefixes is exact.
#pragma once

#include "bench/plan/time_model.hpp"

#include <cstddef>
#include <vector>

namespace mergewise::detail {

/// Adds, removes and moves single boundaries of each start for as long as that shortens the
/// predicted step, and returns the best result. There must be a start.
[[nodiscard]] std::vector<std::size_t> best_improved(
    const TimeModel& model, const std::vector<std::vector<std::size_t>>& starts);

}  // namespace mergewise::detail
