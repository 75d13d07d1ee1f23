// SPDX-License-Identifier: Apache-2.0
// Runs a user's own strategy, which is a shell command that reads a profile and prints a plan.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/cost/profile.hpp"
#include "bench/loaders/planning.hpp"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

namespace mergewise {

/// Only the command line makes these, so that opening a config or a result never runs anything.
struct StrategyCommand {
  std::string name;
  std::string command;
  Nanoseconds timeout_ns = 60e9;
  std::vector<std::string> skipped_compressors{};  ///< the ids whose strategies it does not join

  [[nodiscard]] bool runs_with(const std::string& compressor) const {
    return !std::ranges::contains(skipped_compressors, compressor);
  }
};

/// Parses each NAME=COMMAND. Throws InputError for a name that is invalid, repeated or built in.
[[nodiscard]] std::vector<StrategyCommand> parse_strategy_commands(
    const std::vector<std::string>& texts, Nanoseconds timeout_ns);

/// Runs the command with /bin/sh in the current directory, without a launcher's variables, and then
/// kills its process group. Its failure is returned and not thrown, and quotes its last output.
/// Otherwise its standard error is passed on to ours, after a call of `before_printing`.
/// `stop_requested` is called every few milliseconds.
[[nodiscard]] ReadyPlan plan_by_command(const StrategyCommand& command, const Profile& profile,
                                        const std::function<bool()>& stop_requested = {},
                                        const std::function<void()>& before_printing = {});

/// Removes the built-in strategies that have the name of a command. If none is left, DDP's default
/// takes their place.
void drop_replaced_strategies(std::vector<ChoiceConfig>& strategies,
                              const std::vector<StrategyCommand>& commands);

}  // namespace mergewise
