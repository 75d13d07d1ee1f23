// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/adapters.hpp"

#include <algorithm>
#include <map>

namespace mergewise {

std::vector<Round> adapter_pairs(const HostList& hosts) {
  const std::vector<std::vector<int>> ranks = hosts.ranks_by_host();
  const std::vector<Round> of_hosts = neighbour_pairs(hosts.of_rank);
  const std::size_t most = std::ranges::max(ranks, {}, &std::vector<int>::size).size();
  std::vector<Round> rounds;
  for (std::size_t i = 0; i < most; ++i) {
    for (const Round& neighbours : of_hosts) {
      Round round;
      for (const auto& [a, b] : neighbours) {
        if (i >= std::max(ranks[a].size(), ranks[b].size())) continue;
        round.emplace_back(
            std::minmax(ranks[a][i % ranks[a].size()], ranks[b][i % ranks[b].size()]));
      }
      if (!round.empty()) rounds.push_back(std::move(round));
    }
  }
  return rounds;
}

std::vector<AdapterRate> adapter_rates(const std::vector<LinkRate>& links, const HostList& ends) {
  std::map<std::string, int> rank_of;
  for (std::size_t end = 0; end < ends.names.size(); ++end)
    rank_of[ends.names[end]] = ends.first_rank[end];
  std::vector<AdapterRate> rates;
  for (const LinkRate& link : links) {
    const int from = rank_of.at(link.from);
    const int to = rank_of.at(link.to);
    rates.push_back({.rank = from, .peer = to, .gbps = link.gbps});
    if (link.both_ways) rates.push_back({.rank = to, .peer = from, .gbps = link.gbps});
  }
  return rates;
}

std::vector<Finding> adapter_findings(std::vector<Finding> findings,
                                      const GpuEndpoints& endpoints) {
  for (Finding& finding : findings) {
    if (finding.hosts.empty()) finding.text += " between the adapters";
    for (std::string& end : finding.hosts) end = endpoints.host_of.at(end);
    if (finding.kind != "slow_link") continue;
    finding.kind = "slow_adapter";
    finding.remedy =
        "look at that adapter's cable, its switch port and its PCIe link, or leave the host out";
  }
  return findings;
}

std::vector<Finding> without_repeats(std::vector<Finding> findings,
                                     const std::vector<Finding>& known) {
  std::erase_if(findings, [&](const Finding& finding) {
    return finding.must_fix && std::ranges::any_of(known, [&](const Finding& other) {
             const auto is_among_own = [&](const std::string& host) {
               return std::ranges::contains(finding.hosts, host);
             };
             return other.must_fix && !other.hosts.empty() &&
                    std::ranges::all_of(other.hosts, is_among_own);
           });
  });
  return findings;
}

}  // namespace mergewise
