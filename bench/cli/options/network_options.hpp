// SPDX-License-Identifier: Apache-2.0
// Gives a run its link or its named networks: from the flags, and with the simulator's costs.
#pragma once

#include "bench/config/run_request.hpp"
#include "bench/loaders/load_workloads.hpp"

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace mergewise {

/// Adds --cluster, --network-gbps and --network-latency-us.
void add_network_options(CLI::App& command, NamedNetworks& networks);

/// Applies --link and those flags to a request, whose flags for the ranks must be set. Throws
/// InputError if they contradict each other or the config.
void use_network_flags(const std::string& link, const NamedNetworks& networks, RunRequest& request);

/// Loads the networks that the config names. Throws InputError if one of them cannot be loaded, or
/// if a workload does not go with them.
[[nodiscard]] std::vector<NamedNetwork> networks_for(const RunConfig& config,
                                                     const std::vector<LoadedWorkload>& workloads);

}  // namespace mergewise
