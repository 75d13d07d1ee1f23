// SPDX-License-Identifier: Apache-2.0
// Defines the option `--device` of the measuring commands, and the note about GPUs that stay idle.
#pragma once

#include "bench/core/device_kind.hpp"
#include "bench/distributed/control/rank.hpp"

#include <string>

namespace CLI {
class App;
}

namespace mergewise {

void add_device_option(CLI::App& command, std::string& device, const std::string& help);

/// Prints one note for the whole job if `device` is the CPU although this build could use a GPU of
/// this host. It forks, so call it before any thread starts.
void note_unused_gpus(DeviceKind device, const RankIdentity& identity);

}  // namespace mergewise
