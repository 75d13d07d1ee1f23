// SPDX-License-Identifier: Apache-2.0
// Starts ranks on this host by executing the running binary again, and waits for them.
#pragma once

#include "bench/core/error.hpp"

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The largest number of local ranks that --ranks or a config may start.
inline constexpr int kMaxLocalRanks = 1024;

/// The settings that a local rank gets from its parent, in addition to RANK, WORLD_SIZE and
/// LOCAL_RANK. They override the command line, which is a copy of the parent's.
struct LocalLaunch {
  std::filesystem::path rendezvous;  ///< the rendezvous directory
  std::filesystem::path out;         ///< overrides --out unless it is empty
  std::filesystem::path
      first_result;  ///< that of the first launch if this is a later one, or empty
};

/// Returns this process's command line. Throws BackendError if /proc is missing.
[[nodiscard]] std::vector<std::string> own_command_line();

/// Returns nullopt unless launch_local_ranks() started this process.
[[nodiscard]] std::optional<LocalLaunch> local_launch();

/// Returns whether the parent that started this local rank has exited.
[[nodiscard]] bool launcher_is_gone();

/// Runs this process's command line again in `ranks` processes, each with its rank in the
/// environment. The rendezvous is a temporary directory, which is removed afterwards. Signals are
/// forwarded. When a rank fails, the others get ten seconds to exit before they are killed, or none
/// if they are all suspended.
/// Returns 0 if all ranks succeed, else the exit code of the lowest rank that exited with an error,
/// else 3 if ranks were killed by a signal. Throws BackendError if a process cannot be started.
[[nodiscard]] ExitCode launch_local_ranks(int ranks, const std::filesystem::path& out = {},
                                          const std::filesystem::path& first_result = {});

}  // namespace mergewise
