// SPDX-License-Identifier: Apache-2.0
// Runs a step of the self-test in a process of its own, so that a hang or a crash ends only that
// step.
#pragma once

#include "bench/core/child_process.hpp"
#include "bench/core/units.hpp"

#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace mergewise::selftest {

struct Command {
  std::vector<std::string> words;
  std::map<std::string, std::string> variables{};  ///< They override the inherited ones.
};

/// The exit code of a command that cannot be started, as in a shell.
inline constexpr int kNotStarted = 127;

/// Runs the command without a launcher's variables, and writes both outputs to `log` and `errors`.
/// It waits until `deadline` or `stop_requested`, and then kills whatever the command has left
/// running. It forks, so the process must have no other thread. Throws BackendError if it cannot.
[[nodiscard]] ChildResult run_child(const Command& command, const std::filesystem::path& log,
                                    Stamp deadline, const std::function<bool()>& stop_requested);

}  // namespace mergewise::selftest
