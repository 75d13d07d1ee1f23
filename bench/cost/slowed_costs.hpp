// SPDX-License-Identifier: Apache-2.0
// Adds the waits of a slowed link to cost models.
#pragma once

#include "bench/core/link_waits.hpp"
#include "bench/cost/profile.hpp"
#include "bench/cost/wire.hpp"

namespace mergewise {

[[nodiscard]] CostModel slowed(const CostModel& cost, Collective collective, int ranks,
                               const LinkWaits& waits);

/// Slows all of the profile's communication. `ranks_per_host` matters only if its compressor
/// exchanges hierarchically.
void slow_down(Profile& profile, const LinkWaits& waits, int ranks_per_host = 1);

}  // namespace mergewise
