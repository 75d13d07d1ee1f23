// SPDX-License-Identifier: Apache-2.0
// Which top-level keys `run` reads, and which `simulate` does. One config may serve both commands:
// each ignores the keys of the other.
#pragma once

#include "bench/config/node.hpp"

#include <string>
#include <vector>

namespace mergewise {

enum class ConfigReader { kRun, kSimulate };

/// The keys of the config that only this command reads, in the order of the file.
[[nodiscard]] std::vector<std::string> keys_only_for(ConfigReader reader, const Node& root);

/// Throws InputError for a key that neither command knows, and for a file that is not meant for
/// this command.
void check_config_keys(ConfigReader reader, const Node& root);

/// One note that names the keys which this command ignores, if there are any.
[[nodiscard]] std::vector<std::string> ignored_key_notes(ConfigReader reader, const Node& root);

/// The keys inside one of the maps `compute`, `link`, `nccl` and `iterations` of a run.
[[nodiscard]] const std::vector<std::string>& keys_inside(const std::string& map);

}  // namespace mergewise
