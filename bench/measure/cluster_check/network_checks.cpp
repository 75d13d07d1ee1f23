// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/network_checks.hpp"

#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/measure/result/text_file.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>

namespace mergewise {
namespace {

using nlohmann::json;

constexpr double kLeastPartOfLineRate = 0.1;

std::set<std::filesystem::path> entries_of(const std::filesystem::path& directory) {
  std::error_code absent;
  return {std::filesystem::directory_iterator(directory, absent),
          std::filesystem::directory_iterator()};
}

std::string nccl_network(const json& facts) {
  return fact_text(facts, "/environment/nccl_transport/network");
}

struct LineRate {
  double gbps = 0;  // 0 if it is unknown
  std::string interface;
};

// NCCL may have chosen any of the RDMA devices, so the slowest one counts.
LineRate line_rate(const json& facts) {
  const std::string network = nccl_network(facts);
  LineRate slowest;
  const auto consider = [&](const json& device) {
    const json gbps = fact(device, "/gbps");
    if (gbps.is_number() && (slowest.gbps == 0 || gbps.get<double>() < slowest.gbps))
      slowest = {gbps.get<double>(), fact_text(device, "/name")};
  };
  if (!network.empty() && network != "Socket") {
    for (const json& device : fact(facts, "/rdma_devices")) consider(device);
  }
  if (slowest.gbps == 0) consider(fact(facts, "/interface"));
  return slowest;
}

}  // namespace

json rdma_devices(const std::filesystem::path& sys) {
  json devices = json::array();
  for (const auto& device : entries_of(sys)) {
    double gbps = 0;
    for (const auto& port : entries_of(device / "ports")) {
      // The files contain "4: ACTIVE" and "400 Gb/sec (4X NDR)".
      if (!read_line(port / "state").value_or("").ends_with("ACTIVE")) continue;
      gbps = std::max(gbps, std::strtod(read_line(port / "rate").value_or("").c_str(), nullptr));
    }
    devices.push_back(
        {{"name", device.filename().string()}, {"gbps", gbps > 0 ? json(gbps) : json(nullptr)}});
  }
  return devices;
}

std::vector<json> gather_transports(ControlPlane& control, Backend& backend) {
  if (backend.device().id() == "cpu") return {};
  json mine{{"rdma_devices", rdma_devices()}};
  mine["environment"]["nccl_transport"] = fact(environment_of(backend), "/nccl_transport");
  return all_gather_json(control, mine);
}

std::vector<Finding> socket_fallback(const std::vector<json>& ranks, const HostList& hosts) {
  if (hosts.names.size() < 2) return {};
  std::set<std::string> affected;
  std::set<std::string> devices;
  bool active = false;
  for (std::size_t rank = 0; rank < std::min(ranks.size(), hosts.of_rank.size()); ++rank) {
    if (nccl_network(ranks[rank]) != "Socket") continue;
    for (const json& device : fact(ranks[rank], "/rdma_devices")) {
      affected.insert(hosts.name_of_rank(rank));
      devices.insert(fact_text(device, "/name"));
      active = active || device.at("gbps").is_number();
    }
  }
  if (affected.empty()) return {};
  const std::vector<std::string> names(affected.begin(), affected.end());
  return {
      {kSocketTransport, false, names,
       fmt::format("NCCL uses TCP sockets on {}, although there is an RDMA device ({})",
                   join_names(names), join_names({devices.begin(), devices.end()})),
       active
           ? "look at NCCL_IB_DISABLE, NCCL_NET and NCCL_IB_HCA, and give a container "
             "/dev/infiniband, libibverbs and the site's network plugin"
           : "none of its ports is active, so look at ibstat, the cables and the subnet manager"}};
}

std::vector<Finding> below_line_rate(const std::vector<LinkRate>& links,
                                     const std::vector<json>& ranks, const HostList& hosts) {
  std::map<std::string, LineRate> rates;
  for (std::size_t host = 0; host < hosts.names.size(); ++host) {
    rates[hosts.names[host]] =
        line_rate(ranks.at(static_cast<std::size_t>(hosts.first_rank[host])));
  }
  const auto limit = [&](const LinkRate& link) {
    return rates.at(rates.at(link.from).gbps <= rates.at(link.to).gbps ? link.from : link.to);
  };
  const LinkRate* worst = nullptr;
  std::set<std::string> affected;
  std::size_t count = 0;
  for (const LinkRate& link : links) {
    if (link.gbps >= kLeastPartOfLineRate * limit(link).gbps) continue;
    ++count;
    affected.insert({link.from, link.to});
    if (worst == nullptr || link.gbps < worst->gbps) worst = &link;
  }
  if (worst == nullptr) return {};
  std::string text = fmt::format(
      "{} to {} carries {:.3g} Gbit/s, less than a tenth of the {:g} Gbit/s that {} reports",
      worst->from, worst->to, worst->gbps, limit(*worst).gbps, limit(*worst).interface);
  if (count > 1) text += fmt::format(" (true of {} of {} links)", count, links.size());
  const char* const remedy = worst->both_ways
                                 ? "look for a rate limit or other traffic, and see with "
                                   "NCCL_DEBUG=INFO which interface NCCL uses"
                                 : "look for a rate limit, other traffic or busy CPUs, unless the "
                                   "interface is virtual or too fast for one TCP connection";
  return {{kBelowLineRate, false, {affected.begin(), affected.end()}, text, remedy}};
}

}  // namespace mergewise
