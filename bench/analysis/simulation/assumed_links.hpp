// SPDX-License-Identifier: Apache-2.0
// Names the kinds of links that a simulation assumes, and says if the advice depends on them.
#pragma once

#include "bench/analysis/advice/advice.hpp"
#include "bench/analysis/simulation/simulation.hpp"

#include <string>

namespace mergewise {

/// Returns whether the collectives among this many ranks use the link.
[[nodiscard]] bool is_used(const AssumedLink& link, int ranks);

/// Returns sentences on the assumed kinds and on the limit of TCP, or "" if neither applies.
[[nodiscard]] std::string links_text(const Simulation& simulation, const SimulatedNetwork& network,
                                     int ranks);

/// Returns whether only one of the two advises a change, or only one a lossy setting.
[[nodiscard]] bool reverses(const SettingAdvice& advice, const SettingAdvice& other);

/// Returns a sentence with the gain on a link of this kind, whose advice reverses() the present
/// one.
[[nodiscard]] std::string reversal_text(const Simulation& simulation, const SettingAdvice& advice,
                                        LinkKind kind, const SettingAdvice& other);

}  // namespace mergewise
