// SPDX-License-Identifier: Apache-2.0
// Defines which top-level config keys `mergewise run` reads and which `mergewise simulate` reads.
// One config may serve both commands, and each ignores the keys of the other.
#pragma once

#include "bench/config/node.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// The local ranks on CPUs that `ranks: all` stands for, which is the default.
inline constexpr int kDefaultRanks = 2;

enum class ConfigReader { kRun, kSimulate };

/// Returns the config's keys that only this command reads, in file order.
[[nodiscard]] std::vector<std::string> keys_only_for(ConfigReader reader, const Node& root);

/// Throws InputError for a key that neither command knows, and for a file that is not meant for
/// this command.
void check_config_keys(ConfigReader reader, const Node& root);

/// Returns one note that names the keys which this command ignores, or no note if there are none.
/// `also_read` has the keys of the other command that the caller has read itself.
[[nodiscard]] std::vector<std::string> ignored_key_notes(
    ConfigReader reader, const Node& root, const std::vector<std::string>& also_read = {});

/// Returns whether the config has keys that only a run has, and no clusters of its own. `simulate`
/// then predicts that run.
[[nodiscard]] bool is_config_of_run(const Node& root);

/// Returns the valid keys of a run config's map `compute`, `link`, `nccl` or `iterations`.
[[nodiscard]] const std::vector<std::string>& keys_inside(const std::string& map);

}  // namespace mergewise
