// SPDX-License-Identifier: Apache-2.0
// Declares the flags that add a user's own strategies.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/loaders/strategy_command.hpp"

#include <CLI/CLI.hpp>

#include <string>
#include <vector>

namespace mergewise {

struct StrategyCommandOptions {
  std::vector<std::string> commands;
  std::string timeout;

  /// Throws InputError for an invalid value.
  [[nodiscard]] std::vector<StrategyCommand> parsed(
      Nanoseconds default_timeout_ns = StrategyCommand().timeout_ns) const {
    return parse_strategy_commands(commands,
                                   timeout.empty() ? default_timeout_ns : parse_duration(timeout));
  }
};

inline void add_strategy_command_options(CLI::App& command, StrategyCommandOptions& options) {
  command
      .add_option("--strategy-command", options.commands,
                  "Your own strategy: a shell command that reads a profile and prints a plan "
                  "(docs/experiments.md)")
      ->allow_extra_args(false);
  command.add_option("--strategy-timeout", options.timeout,
                     "Time limit of that command (default: 60s; in a run, that of --timeout)");
}

}  // namespace mergewise
