// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/bootstrap.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/net/host_name.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace mergewise::detail {

std::vector<LocalAddress> own_addresses(const NetworkOptions& network) {
  try {
    if (!network.interface.empty()) return matching_addresses(network.interface);
  } catch (const InputError& error) {
    if (network.interface_variable.empty()) throw;
    throw InputError(fmt::format("{}: {}. Correct the variable, or give --interface",
                                 network.interface_variable, error.what()));
  }
  if (network.address.empty()) return {};
  Endpoint endpoint;
  try {
    endpoint = resolve(network.address, 0).front();
  } catch (const BackendError& error) {
    throw InputError(fmt::format("--address {}: {}", network.address, error.what()));
  }
  if (endpoint.loopback() && !is_literal(network.address)) {
    throw InputError(
        fmt::format("the host name '{}' resolves to {} here, which no other host can "
                    "reach: give an address as numbers, or --interface NAME",
                    network.address, endpoint.host()));
  }
  if (!is_own(endpoint)) {
    throw InputError(fmt::format("--address {} is not an address of this host: give one that is",
                                 network.address));
  }
  return {{"", endpoint, 0, true}};
}

std::string loopback_warning(const Rendezvous& rendezvous, const std::vector<Endpoint>& endpoints) {
  // A user who gives one of these addresses intends to run on a single host.
  for (const char* meant : {"localhost", "127.0.0.1", "::1"}) {
    if (rendezvous.host == meant) return "";
  }
  const auto loopback = [](const Endpoint& endpoint) { return endpoint.loopback(); };
  if (endpoints.empty() || !std::ranges::all_of(endpoints, loopback)) return "";
  return fmt::format("'{}' resolves to {} on {}, which leads to no other host", rendezvous.host,
                     endpoints.front().host(), host_name());
}

std::vector<Endpoint> endpoints_of(const Rendezvous& rendezvous) {
  std::vector<std::string> hosts = rendezvous.other_hosts;
  hosts.insert(hosts.begin(), rendezvous.host);
  std::vector<Endpoint> found;
  for (const std::string& host : hosts) {
    try {
      for (const Endpoint& endpoint : resolve(host, rendezvous.port)) found.push_back(endpoint);
    } catch (const BackendError&) {
      if (found.empty() && &host == &hosts.back()) throw;
    }
  }
  return found;
}

std::vector<std::string> distinct_names(const std::vector<HostInfo>& hosts,
                                        const std::vector<std::string>& addresses) {
  std::map<std::string, std::vector<std::size_t>> first_ranks;  // of all hosts of a name
  std::vector<std::size_t> numbers;  // by rank: its host among those of that name
  for (std::size_t rank = 0; rank < hosts.size(); ++rank) {
    std::vector<std::size_t>& known = first_ranks[hosts[rank].name];
    const auto same = [&](std::size_t first) { return hosts[first].same_host(hosts[rank]); };
    numbers.push_back(static_cast<std::size_t>(std::ranges::find_if(known, same) - known.begin()));
    if (numbers.back() == known.size()) known.push_back(rank);
  }
  std::vector<std::string> names;
  for (std::size_t rank = 0; rank < hosts.size(); ++rank) {
    const std::vector<std::size_t>& known = first_ranks[hosts[rank].name];
    const std::string& address = addresses[known[numbers[rank]]];
    const auto sharing = std::ranges::count_if(
        known, [&](std::size_t first) { return addresses[first] == address; });
    const std::string mark = sharing > 1 ? fmt::format("#{}", numbers[rank] + 1) : address;
    names.push_back(hosts[rank].name + (known.size() > 1 ? " (" + mark + ")" : ""));
  }
  return names;
}

bool should_stop(const Rendezvous& rendezvous) {
  return rendezvous.stop_requested && rendezvous.stop_requested();
}

std::string describe(const Rendezvous& rendezvous) {
  if (rendezvous.kind == Rendezvous::Kind::kFile) return "file:" + rendezvous.directory;
  const bool numbers6 = rendezvous.host.contains(':');
  return fmt::format("tcp:{}:{}", numbers6 ? "[" + rendezvous.host + "]" : rendezvous.host,
                     rendezvous.port);
}

std::string name_ranks(const std::vector<int>& ranks) {
  if (ranks.size() == 1) return fmt::format("rank {}", ranks.front());
  std::string text = "ranks";
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    text += i == 0 ? " " : i + 1 == ranks.size() ? " and " : ", ";
    text += fmt::format("{}", ranks[i]);
  }
  return text;
}

}  // namespace mergewise::detail
