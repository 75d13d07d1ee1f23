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

/// Returns a job for each workload on each of the config's named networks, and one without a
/// network for a single rank. Throws InputError for ranks that a cluster cannot have, and for a
/// workload with a ratio or with its own costs.
[[nodiscard]] std::vector<LoadedWorkload> on_named_networks(
    const RunConfig& config, const std::vector<LoadedWorkload>& workloads);

}  // namespace mergewise
