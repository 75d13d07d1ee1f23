// SPDX-License-Identifier: Apache-2.0
// Scales and shifts a cost model of any form.
#pragma once

#include "bench/cost/cost_model.hpp"

namespace mergewise {

/// Returns the model whose times are `factor` times as long, plus `added_ns`, and at least 0.
[[nodiscard]] CostModel raised_cost(const CostModel& cost, double factor, Nanoseconds added_ns);

}  // namespace mergewise
