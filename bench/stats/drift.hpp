// SPDX-License-Identifier: Apache-2.0
// Tells a time that changes during its measurement from one that is only noisy.
#pragma once

#include "bench/stats/rounds.hpp"

namespace mergewise {

/// Returns whether the samples rise, fall, or jump to another level by more than steady noise
/// explains, and by enough to matter. Fewer than 6 samples never drift.
[[nodiscard]] bool drifts(const SampleRounds& rounds);

}  // namespace mergewise
