// SPDX-License-Identifier: Apache-2.0
// Adds the settings of FSDP2 to the advice of a simulation.
#pragma once

#include "bench/analysis/advice/advice.hpp"
#include "bench/analysis/simulation/scenario.hpp"

#include <span>

namespace mergewise {

/// Answers a question whose candidates are those of DDP. If DDP exceeds the GPU's memory, FSDP's
/// default becomes the baseline. Otherwise, sharded settings compete only for a language model that
/// computes in 16 bits or nearly fills the GPU. `scenarios` has one entry for each compressor that
/// may be tried, including "none". With `detailed`, the chosen sharded settings get timelines.
[[nodiscard]] SettingAdvice advise_with_sharding(Question question,
                                                 std::span<const Scenario> scenarios,
                                                 bool detailed);

/// Returns the setting of FSDP2 that the user has. The scenario must be uncompressed, and on a
/// cluster. Throws UnsupportedError if that lacks the costs of FSDP.
[[nodiscard]] Sharding present_sharding(const Scenario& scenario, const Training& training);

}  // namespace mergewise
