// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/topology.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

namespace mergewise {
namespace {

using RankSets = std::vector<std::vector<int>>;

RankSets ranks_by_host(const std::vector<std::string>& hosts) {
  std::map<std::string, std::size_t> numbers;
  RankSets by_host;
  for (std::size_t rank = 0; rank < hosts.size(); ++rank) {
    const auto [found, is_new] = numbers.try_emplace(hosts[rank], by_host.size());
    if (is_new) by_host.emplace_back();
    by_host[found->second].push_back(static_cast<int>(rank));
  }
  return by_host;
}

RankSets::const_iterator first_of_another_size(const RankSets& sets) {
  return std::ranges::find_if(sets,
                              [&](const auto& set) { return set.size() != sets.front().size(); });
}

}  // namespace

Topology flat_topology(int ranks) {
  RankSets senders;
  for (int rank = 0; rank < ranks; ++rank) senders.push_back({rank});
  return {std::move(senders)};
}

std::string unsupported_topology(const CompressorSpec& spec,
                                 const std::vector<std::string>& hosts) {
  if (spec.topology != "hierarchical") return "";
  const RankSets by_host = ranks_by_host(hosts);
  const auto other = first_of_another_size(by_host);
  if (other == by_host.end()) return "";
  return fmt::format(
      "compressor '{}': topology 'hierarchical' needs the same number of ranks on each host, but "
      "of {} ranks, rank 0's host has {} and rank {}'s has {}: use topology 'auto', or place the "
      "ranks evenly",
      spec.id, hosts.size(), by_host.front().size(), other->front(), other->size());
}

Topology choose_topology(const CompressorSpec& spec, const std::vector<std::string>& hosts) {
  if (const std::string why = unsupported_topology(spec, hosts); !why.empty()) {
    throw InputError(why);
  }
  RankSets by_host = ranks_by_host(hosts);
  const bool suits = by_host.size() > 1 && first_of_another_size(by_host) == by_host.end();
  const bool by_hosts = spec.topology == "hierarchical" || (spec.topology == "auto" && suits);
  if (spec.bits != 0 && by_hosts) return {std::move(by_host)};
  return flat_topology(static_cast<int>(hosts.size()));
}

}  // namespace mergewise
