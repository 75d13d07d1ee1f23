// SPDX-License-Identifier: Apache-2.0
// Makes the config of `mergewise simulate CONFIG`, from that file and the flags beside it, where
// these describe no run.
#pragma once

#include "bench/cli/options/job_flags.hpp"
#include "bench/cli/options/strategy_selection.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// `name` is a file or a built-in config, and `ratios` are those of --comm-ratio. If the flags
/// describe hardware, it replaces the config's, and the strategies are ranked on it. Prints notes,
/// and throws InputError for an invalid file or flag.
/// `commands` receives those of the selection, with the compressors that the config gives them.
[[nodiscard]] SimulateConfig config_with_flags(const std::string& name, const JobFlags& flags,
                                               const StrategySelection& selection,
                                               const std::vector<double>& ratios,
                                               std::vector<StrategyCommand>& commands);

}  // namespace mergewise
