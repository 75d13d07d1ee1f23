// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/cpu_need.hpp"

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {
namespace {

std::vector<CpuShortage> shortages_on(const std::map<int, const RankCpus*>& machine, int each) {
  std::set<int> all;
  CpuShortage whole;
  for (const auto& [rank, own] : machine) {
    all.insert_range(own->allowed);
    whole.ranks.push_back(rank);
  }
  whole.allowed.assign_range(all);
  whole.usable = static_cast<int>(all.size());
  const auto is_short = [each](const CpuShortage& some) {
    return each * std::ssize(some.ranks) > some.usable;
  };
  if (is_short(whole)) return {whole};
  std::vector<CpuShortage> found;
  for (const auto& [rank, own] : machine) {
    CpuShortage bound{{}, own->allowed, static_cast<int>(own->allowed.size())};
    CpuShortage limited{{}, own->allowed, own->usable};
    for (const auto& [other, theirs] : machine) {
      if (!std::ranges::includes(own->allowed, theirs->allowed)) continue;
      bound.ranks.push_back(other);
      if (theirs->host == own->host) limited.ranks.push_back(other);
    }
    if (is_short(bound) || is_short(limited)) found.push_back(is_short(bound) ? bound : limited);
  }
  return found;
}

}  // namespace

std::vector<CpuShortage> cpu_shortages(const std::vector<RankCpus>& ranks, int each) {
  std::map<std::string, std::map<int, const RankCpus*>> machines;
  for (std::size_t rank = 0; rank < ranks.size(); ++rank) {
    if (!ranks[rank].allowed.empty())
      machines[ranks[rank].machine][static_cast<int>(rank)] = &ranks[rank];
  }
  std::map<std::vector<int>, CpuShortage> distinct;
  for (const auto& [name, machine] : machines) {
    for (const CpuShortage& shortage : shortages_on(machine, each))
      distinct.emplace(shortage.ranks, shortage);
  }
  std::vector<CpuShortage> found;
  found.reserve(distinct.size());
  for (const auto& [sharing, shortage] : distinct) found.push_back(shortage);
  return found;
}

}  // namespace mergewise
