// SPDX-License-Identifier: Apache-2.0
// Compares the hosts' RDMA ports. A probe between two hosts uses one port, and misses the others.
#pragma once

#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/result/host_records.hpp"

#include <nlohmann/json_fwd.hpp>

#include <vector>

namespace mergewise {

inline constexpr const char* kWeakerPorts = "weaker_ports";

/// Returns notes on the hosts that have fewer active ports than others, or slower ones. `ranks` has
/// each rank's `rdma_devices`. The devices' names do not count, since hosts may number them
/// differently.
[[nodiscard]] std::vector<Finding> weaker_ports(const std::vector<nlohmann::json>& ranks,
                                                const HostList& hosts);

}  // namespace mergewise
