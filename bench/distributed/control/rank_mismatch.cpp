// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/rank_mismatch.hpp"

#include "bench/distributed/control/bootstrap.hpp"

#include <fmt/format.h>

namespace mergewise::detail {
namespace {

std::string value_of(const ConfigFingerprint& fingerprint, const std::string& name) {
  const auto found = fingerprint.find(name);
  return found == fingerprint.end() ? "none" : found->second;
}

}  // namespace

std::optional<std::string> find_config_mismatch(const ConfigFingerprint& own,
                                                const std::string& own_host,
                                                const std::vector<const Hello*>& others) {
  ConfigFingerprint all = own;
  for (const Hello* other : others) all.insert_range(other->fingerprint);
  for (const auto& term : all) {
    const std::string& name = term.first;
    std::vector<int> ranks;
    const Hello* first = nullptr;
    for (const Hello* other : others) {
      if (value_of(other->fingerprint, name) == value_of(own, name)) continue;
      ranks.push_back(static_cast<int>(other->rank));
      if (first == nullptr) first = other;
    }
    if (first == nullptr) continue;
    return fmt::format(
        "{} {} from rank 0 in {}: rank {} on {} has {}, rank 0 on {} has {}; start all ranks with "
        "the same program, command line and files",
        name_ranks(ranks), ranks.size() == 1 ? "differs" : "differ", name, first->rank,
        first->host.name, value_of(first->fingerprint, name), own_host, value_of(own, name));
  }
  return std::nullopt;
}

std::optional<std::string> find_unreachable_rank(const std::vector<LocalAddress>& own,
                                                 const std::string& source,
                                                 const std::vector<const Hello*>& others) {
  Hello rank0;
  rank0.host = this_host();
  rank0.address = own.empty() ? "" : own.front().endpoint.host();
  rank0.address_fixed = !own.empty();
  std::vector<const Hello*> all = others;
  all.insert(all.begin(), &rank0);
  for (const Hello* one : all) {
    if (!one->address_fixed || !resolve(one->address, 0).front().loopback()) continue;
    for (const Hello* other : all) {
      if (other->host.same_host(one->host)) continue;
      return fmt::format(
          "rank {} on {} is to use the loopback address {}, which rank {} on {} cannot reach: give "
          "{} the network between the hosts, or leave it out",
          one->rank, one->host.name, one->address, other->rank, other->host.name, source);
    }
    break;  // All ranks share its host.
  }
  return std::nullopt;
}

}  // namespace mergewise::detail
