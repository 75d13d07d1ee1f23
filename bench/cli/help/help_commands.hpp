// SPDX-License-Identifier: Apache-2.0
// Defines `mergewise help` and `mergewise completion`.
#pragma once

#include "bench/cli/commands.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Returns an action that prints `text` and returns `code`.
[[nodiscard]] Action print_action(std::string text, ExitCode code = ExitCode::kOk);

void add_help_commands(CLI::App& app, Action& action);

/// Rewrites `help COMMAND` and `--help COMMAND` as `COMMAND --help`, which the Python commands
/// understand too. A completion after `help COMMAND` becomes that after COMMAND. Other command
/// lines are returned unchanged.
[[nodiscard]] std::vector<std::string> normalize_help_request(std::vector<std::string> words);

}  // namespace mergewise
