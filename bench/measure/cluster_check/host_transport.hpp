// SPDX-License-Identifier: Apache-2.0
// Sums up, for each host, the paths that NCCL took. Only some of a host's ranks may use the
// network.
#pragma once

#include "bench/measure/cluster_check/host_list.hpp"

#include <nlohmann/json_fwd.hpp>

#include <set>
#include <string>
#include <vector>

namespace mergewise {

/// Says how many of the ranks that use RDMA have GPUDirect RDMA. Later values are better.
enum class GpuDirect { kUnused, kNone, kSome, kAll };

struct HostTransport {
  std::set<std::string> networks;  ///< with libfabric's provider, as in "Libfabric (efa)"
  std::set<std::string> paths;
  bool sockets = false;        ///< Data leave the host through NCCL's own sockets.
  bool libfabric_tcp = false;  ///< Data leave it through a TCP provider of libfabric.
  bool rdma = false;           ///< Data leave it through any other network.
  GpuDirect gpu_direct = GpuDirect::kUnused;
};

/// Returns one entry for each of `hosts.names`. `ranks` has the form of gather_transports(), and
/// ranks that `hosts` does not list are ignored. If a host has logged no channel, it counts as
/// using the network that NCCL named.
[[nodiscard]] std::vector<HostTransport> host_transports(const std::vector<nlohmann::json>& ranks,
                                                         const HostList& hosts);

}  // namespace mergewise
