// SPDX-License-Identifier: Apache-2.0
// Runs a strategy's command on rank 0, and gives its plan to all ranks.
#pragma once

#include "bench/distributed/control/control_plane.hpp"
#include "bench/loaders/strategy_command.hpp"

#include <optional>

namespace mergewise {

/// All ranks must call this. Returns nothing if a signal stopped rank 0 meanwhile.
[[nodiscard]] std::optional<ReadyPlan> plan_on_rank0(ControlPlane& control,
                                                     const StrategyCommand& command,
                                                     const Profile& profile);

}  // namespace mergewise
