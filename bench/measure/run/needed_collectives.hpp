// SPDX-License-Identifier: Apache-2.0
// Works out which collectives a run has to calibrate, and up to which sizes.
#pragma once

#include "bench/measure/calibration/rank_group.hpp"
#include "bench/measure/run/run_settings.hpp"

namespace mergewise {

struct NeededCollective {
  Collective collective;
  Bytes largest;  ///< the most that one rank contributes
};

/// Returns what the plans of workloads without costs may send, whose gradients have up to `largest`
/// bytes. The all-reduce always comes first, because every profile has one. It may end at the size
/// of a compressed message.
[[nodiscard]] std::vector<NeededCollective> needed_collectives(const RunSettings& settings,
                                                               const RankGroup& group,
                                                               Bytes largest);

}  // namespace mergewise
