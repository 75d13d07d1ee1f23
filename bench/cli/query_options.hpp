// SPDX-License-Identifier: Apache-2.0
// Defines the options with which `simulate` and `plan` need no file. They describe a model and its
// hardware.
#pragma once

#include "bench/analysis/simulation/simulation_query.hpp"

#include <string>

namespace CLI {
class App;
}

namespace mergewise {

/// `heading` is that of the options' section in the help.
void add_query_options(CLI::App& command, SimulationQuery& query, const std::string& heading);

/// Throws InputError unless the user gave either the file, whose argument is `name`, or the flags.
void check_file_or_query(const std::string& name, const std::string& file,
                         const SimulationQuery& query);

/// Parses the values of `--option`. PyTorch's names of bucket sizes stand for `caps` of `ddp`.
[[nodiscard]] Options parse_strategy_options(const std::vector<std::string>& assignments);

}  // namespace mergewise
