// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/host_transport.hpp"

#include "bench/measure/cluster_check/rank_facts.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

std::set<std::string> channel_paths(const nlohmann::json& facts) {
  std::set<std::string> paths;
  for (const auto& path : fact(facts, "/environment/nccl_transport/paths"))
    paths.insert(fact_text(path, ""));
  return paths;
}

// A layered provider has its core first, as in "tcp;ofi_rxm".
bool is_tcp_provider(const std::string& provider) {
  const std::string core = provider.substr(0, provider.find(';'));
  return core == "tcp" || core == "sockets" || core == "net";
}

void add_rank_transport(HostTransport& host, const nlohmann::json& facts) {
  const std::string network = fact_text(facts, "/environment/nccl_transport/network");
  const std::string provider = fact_text(facts, "/environment/nccl_transport/provider");
  if (network.empty()) return;
  host.networks.insert(provider.empty() ? network : fmt::format("{} ({})", network, provider));
  const std::set<std::string> paths = channel_paths(facts);
  if (!host.paths.empty() && !paths.contains("NET")) return;
  if (network == "Socket") {
    host.sockets = true;
  } else if (is_tcp_provider(provider)) {
    host.libfabric_tcp = true;
  } else {
    host.rdma = true;
    if (paths.empty()) return;
    const GpuDirect own = paths.contains("GDRDMA") ? GpuDirect::kAll : GpuDirect::kNone;
    const bool alike = host.gpu_direct == GpuDirect::kUnused || host.gpu_direct == own;
    host.gpu_direct = alike ? own : GpuDirect::kSome;
  }
}

}  // namespace

std::vector<HostTransport> host_transports(const std::vector<nlohmann::json>& ranks,
                                           const HostList& hosts) {
  std::vector<HostTransport> found(hosts.names.size());
  const std::size_t count = std::min(ranks.size(), hosts.of_rank.size());
  for (std::size_t rank = 0; rank < count; ++rank)
    found[hosts.of_rank[rank]].paths.merge(channel_paths(ranks[rank]));
  for (std::size_t rank = 0; rank < count; ++rank)
    add_rank_transport(found[hosts.of_rank[rank]], ranks[rank]);
  return found;
}

}  // namespace mergewise
