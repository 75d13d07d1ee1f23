// SPDX-License-Identifier: Apache-2.0
// Adds what the ranking of a cluster needs to know about simulated cases, beyond their own steps.
#pragma once

#include "bench/simulator/scenario.hpp"

#include <span>

namespace mergewise {

/// Returns the same network, on which communication does not slow compute down.
[[nodiscard]] SimulatedNetwork without_slowdown(SimulatedNetwork network);

/// Gives DDP's default its steps with PyTorch's 16-bit hook in place of the scenario's compressor.
/// It does nothing if the gradients have 16 bits already, or if a cost is unknown.
void add_hook_steps(std::span<CaseRecord> records, const Simulation& simulation,
                    const Scenario& scenario);

/// Flags the cases of a config that gather 16-bit weights on a cluster that computes in 32 bits.
void flag_missing_mixed_precision(std::span<CaseRecord> records, const Simulation& simulation,
                                  const Scenario& scenario);

}  // namespace mergewise
