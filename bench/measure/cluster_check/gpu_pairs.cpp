// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/gpu_pairs.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {

GpuEndpoints gpu_endpoints(const HostList& hosts) {
  GpuEndpoints endpoints;
  HostList& gpus = endpoints.gpus;
  for (std::size_t rank = 0; rank < hosts.of_rank.size(); ++rank) {
    gpus.names.push_back(fmt::format("rank {} on {}", rank, hosts.name_of_rank(rank)));
    gpus.first_rank.push_back(static_cast<int>(rank));
    gpus.of_rank.push_back(rank);
    endpoints.host_of[gpus.names.back()] = hosts.name_of_rank(rank);
  }
  return endpoints;
}

std::vector<Round> pairs_inside_hosts(const HostList& hosts) {
  std::vector<Round> rounds;
  for (const std::vector<int>& ranks : hosts.ranks_by_host()) {
    const std::vector<Round> own = all_host_pairs(ranks.size());
    rounds.resize(std::max(rounds.size(), own.size()));
    for (std::size_t round = 0; round < own.size(); ++round) {
      for (const auto& [a, b] : own[round]) rounds[round].emplace_back(ranks[a], ranks[b]);
    }
  }
  return rounds;
}

std::vector<Finding> gpu_pair_notes(std::vector<Finding> findings, const GpuEndpoints& endpoints) {
  for (Finding& finding : findings) {
    if (finding.hosts.empty()) {
      finding.text += " inside the hosts";
    } else {
      finding.hosts = {endpoints.host_of.at(finding.hosts.front())};
    }
    if (!finding.must_fix) continue;
    finding.kind = "slow_gpu_link";
    finding.must_fix = false;
    finding.remedy =
        "unless nvidia-smi topo -m shows a longer path there, look at nvidia-smi nvlink -s, the "
        "PCIe link's width and ACS";
  }
  return findings;
}

}  // namespace mergewise
