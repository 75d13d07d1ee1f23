// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/rdma_ports.hpp"

#include "bench/core/text.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <functional>
#include <map>

namespace mergewise {
namespace {

// The rates of a host's ports in Gbit/s, the fastest first. A port that is down has 0.
using PortRates = std::vector<double>;

PortRates port_rates(const nlohmann::json& devices) {
  PortRates rates;
  for (const nlohmann::json& device : devices) {
    const double fastest = device.at("gbps").is_number() ? device["gbps"].get<double>() : 0;
    std::ranges::copy(device.value("ports_gbps", PortRates{fastest}), std::back_inserter(rates));
  }
  std::ranges::sort(rates, std::greater<>());
  return rates;
}

bool lacks_a_port_of(const PortRates& own, const PortRates& other) {
  for (std::size_t i = 0; i < other.size(); ++i) {
    if (other[i] > (i < own.size() ? own[i] : 0)) return true;
  }
  return false;
}

std::string active_ports_text(const PortRates& rates) {
  std::map<double, int, std::greater<>> counts;
  for (const double rate : rates) {
    if (rate > 0) ++counts[rate];
  }
  std::vector<std::string> parts;
  for (const auto& [rate, count] : counts)
    parts.push_back(fmt::format("{} x {:g} Gbit/s", count, rate));
  return parts.empty() ? "none" : join_with_and(parts);
}

}  // namespace

std::vector<Finding> weaker_ports(const std::vector<nlohmann::json>& ranks, const HostList& hosts) {
  std::map<PortRates, std::vector<std::string>, std::greater<>> by_rates;
  for (std::size_t host = 0; host < hosts.names.size(); ++host) {
    const nlohmann::json devices =
        fact(ranks.at(static_cast<std::size_t>(hosts.first_rank[host])), "/rdma_devices");
    if (devices.is_array()) by_rates[port_rates(devices)].push_back(hosts.names[host]);
  }
  std::vector<Finding> findings;
  for (const auto& [own, names] : by_rates) {
    for (const auto& [other, better] : by_rates) {
      // A further card in a few hosts, such as one for storage, is no fault of the others.
      const bool is_extra = other.size() > own.size() && better.size() < names.size();
      if (is_extra || !lacks_a_port_of(own, other)) continue;
      findings.push_back(
          {kWeakerPorts, false, names,
           fmt::format("the active RDMA ports are {} on {}, but {} on {}", active_ports_text(own),
                       join_names(names), active_ports_text(other), join_names(better)),
           "the slowest host sets the pace, so look at ibstat, the cables and the switch ports "
           "there"});
      break;
    }
  }
  return findings;
}

}  // namespace mergewise
