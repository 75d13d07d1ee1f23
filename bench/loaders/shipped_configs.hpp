// SPDX-License-Identifier: Apache-2.0
// Lists the built-in configs, and resolves a config name on the command line to a file.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

struct ShippedConfig {
  std::string id;
  std::string command;   ///< the commands that accept it: run, simulate or both
  std::string summary;   ///< its `description`
  bool is_main = false;  ///< It is one of the few that most users need.
};

/// Returns the built-in configs with the main ones first. Throws InputError if their directory is
/// missing.
[[nodiscard]] std::vector<ShippedConfig> shipped_configs();

struct FoundConfig {
  std::filesystem::path file;
  std::vector<std::string> notes;  ///< a note if a local file shadows a built-in config
  bool is_shipped = false;
};

/// A name with a slash is a path. Any other name means NAME or NAME.yaml in the working directory,
/// or else a built-in config. Throws InputError, listing the built-in ids, if nothing matches.
[[nodiscard]] FoundConfig find_config(const std::string& name);

}  // namespace mergewise
