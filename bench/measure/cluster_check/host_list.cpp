// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/host_list.hpp"

#include "bench/core/text.hpp"
#include "bench/result/cpu_info.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {

HostList list_hosts(const std::vector<std::string>& names,
                    const std::vector<std::string>& addresses) {
  constexpr std::size_t kLongestName = 255;
  std::map<std::string, std::set<std::string>> addresses_of;
  for (std::size_t rank = 0; rank < names.size(); ++rank) {
    addresses_of[names[rank]].insert(addresses.at(rank));
  }
  HostList hosts;
  std::map<std::string, std::size_t> known;
  for (std::size_t rank = 0; rank < names.size(); ++rank) {
    std::string name = excerpt(names[rank], kLongestName);
    if (addresses_of[names[rank]].size() > 1) name += fmt::format(" ({})", addresses[rank]);
    const auto [found, is_new] = known.emplace(name, hosts.names.size());
    if (is_new) {
      hosts.names.push_back(name);
      hosts.first_rank.push_back(static_cast<int>(rank));
    }
    hosts.of_rank.push_back(found->second);
  }
  return hosts;
}

HostList list_hosts(ControlPlane& control, int ranks) {
  const std::vector<std::string> names(control.hosts().begin(), control.hosts().begin() + ranks);
  // The ranks of a single host may reach each other by any of its addresses.
  return list_hosts(names, control.single_host() ? std::vector<std::string>(names.size())
                                                 : control.all_gather(control.local_address()));
}

std::vector<std::vector<int>> HostList::ranks_by_host() const {
  std::vector<std::vector<int>> ranks(names.size());
  for (std::size_t rank = 0; rank < of_rank.size(); ++rank)
    ranks[of_rank[rank]].push_back(static_cast<int>(rank));
  return ranks;
}

std::optional<int> HostList::ranks_each() const {
  const std::size_t each = of_rank.size() / names.size();
  const bool are_equal = std::ranges::all_of(
      ranks_by_host(), [each](const auto& ranks) { return ranks.size() == each; });
  return are_equal ? std::optional(static_cast<int>(each)) : std::nullopt;
}

std::string join_names(const std::vector<std::string>& names) {
  constexpr std::size_t kMaxNamedHosts = 4;
  return join_with_and(names, kMaxNamedHosts);
}

std::string gbps_text(double gbps) {
  return gbps < 100 ? fmt::format("{:.3g}", gbps) : fmt::format("{:.0f}", gbps);
}

std::string format_ranks(const std::vector<int>& ranks) {
  return (ranks.size() == 1 ? "rank " : "ranks ") + format_ranges(ranks);
}

}  // namespace mergewise
