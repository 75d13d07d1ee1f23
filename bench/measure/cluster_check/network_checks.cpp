// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/network_checks.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/measure/cluster_check/host_transport.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/result/text_file.hpp"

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

json device_json(const std::filesystem::path& device, double gbps) {
  return {{"name", device.filename().string()}, {"gbps", gbps > 0 ? json(gbps) : json(nullptr)}};
}

const char* socket_remedy(const HostTransport& transport, const json& devices) {
  if (transport.libfabric_tcp) {
    return "libfabric chose its TCP provider, so look at FI_PROVIDER and fi_info, and give a "
           "container the device and the site's libfabric";
  }
  bool active = false;
  for (const json& device : devices) {
    if (fact_text(device, "/name").starts_with("cxi")) {
      return "Slingshot needs the plugin aws-ofi-nccl, so load the site's module for it, and look "
             "at NCCL_NET and LD_LIBRARY_PATH";
    }
    active = active || device.at("gbps").is_number();
  }
  return active
             ? "look at NCCL_IB_DISABLE, NCCL_NET and NCCL_IB_HCA, and give a container "
               "/dev/infiniband, libibverbs and the site's network plugin"
             : "none of its ports is active, so look at ibstat, the cables and the subnet manager";
}

struct LineRate {
  double gbps = 0;  // 0 if it is unknown
  std::string interface;
};

// NCCL may have chosen any of the RDMA devices, so the slowest one counts.
LineRate line_rate(const json& facts, const HostTransport& transport) {
  LineRate slowest;
  const auto consider = [&](const json& device) {
    const json gbps = fact(device, "/gbps");
    if (gbps.is_number() && (slowest.gbps == 0 || gbps.get<double>() < slowest.gbps))
      slowest = {gbps.get<double>(), fact_text(device, "/name")};
  };
  if (transport.rdma) {
    for (const json& device : fact(facts, "/rdma_devices")) consider(device);
  }
  if (slowest.gbps == 0) consider(fact(facts, "/interface"));
  return slowest;
}

}  // namespace

json rdma_devices(const std::filesystem::path& sys) {
  json devices = json::array();
  for (const auto& device : entries_of(sys / "infiniband")) {
    std::vector<double> rates;
    for (const auto& port : entries_of(device / "ports")) {
      // The files contain "4: ACTIVE" and "400 Gb/sec (4X NDR)".
      const bool is_active = read_line(port / "state").value_or("").ends_with("ACTIVE");
      rates.push_back(
          is_active ? std::strtod(read_line(port / "rate").value_or("").c_str(), nullptr) : 0);
    }
    devices.push_back(device_json(device, rates.empty() ? 0 : std::ranges::max(rates)));
    if (rates.size() > 1) devices.back()["ports_gbps"] = rates;
  }
  // A Slingshot card is also an Ethernet interface, whose speed is in Mbit/s.
  for (const auto& device : entries_of(sys / "cxi")) {
    double mbps = 0;
    for (const auto& port : entries_of(device / "device/net"))
      mbps = std::max(mbps, std::strtod(read_line(port / "speed").value_or("").c_str(), nullptr));
    devices.push_back(device_json(device, mbps / 1000));
  }
  return devices;
}

std::vector<json> gather_transports(ControlPlane& control, Backend& backend) {
  if (!is_gpu(backend.device().id())) return {};
  json mine{{"rdma_devices", rdma_devices()}};
  mine["environment"]["nccl_transport"] = fact(environment_of(backend), "/nccl_transport");
  return gather_json(control, mine);
}

std::vector<Finding> socket_fallback(const std::vector<json>& ranks, const HostList& hosts) {
  if (hosts.names.size() < 2) return {};
  struct Affected {
    std::vector<std::string> hosts;
    std::set<std::string> devices;
  };
  std::map<std::string, Affected> by_remedy;
  const std::vector<HostTransport> transports = host_transports(ranks, hosts);
  for (std::size_t host = 0; host < transports.size(); ++host) {
    if (!transports[host].sockets && !transports[host].libfabric_tcp) continue;
    const json devices =
        fact(ranks.at(static_cast<std::size_t>(hosts.first_rank[host])), "/rdma_devices");
    if (devices.empty()) continue;
    Affected& affected = by_remedy[socket_remedy(transports[host], devices)];
    affected.hosts.push_back(hosts.names[host]);
    for (const json& device : devices) affected.devices.insert(fact_text(device, "/name"));
  }
  std::vector<Finding> findings;
  for (const auto& [remedy, affected] : by_remedy) {
    findings.push_back(
        {kSocketTransport, false, affected.hosts,
         fmt::format("NCCL uses TCP sockets on {}, although there is an RDMA device ({})",
                     join_names(affected.hosts),
                     join_names({affected.devices.begin(), affected.devices.end()})),
         remedy});
  }
  return findings;
}

std::vector<Finding> missing_gpu_direct(const std::vector<json>& ranks, const HostList& hosts) {
  const std::vector<HostTransport> transports = host_transports(ranks, hosts);
  std::map<GpuDirect, std::vector<std::string>> by_level;
  for (std::size_t host = 0; host < transports.size(); ++host)
    by_level[transports[host].gpu_direct].push_back(hosts.names[host]);
  by_level.erase(GpuDirect::kUnused);
  std::vector<Finding> findings;
  for (const auto& [level, names] : by_level) {
    if (level == by_level.rbegin()->first) break;
    findings.push_back(
        {kNoGpuDirect, false, names,
         fmt::format("NCCL uses GPUDirect RDMA on {}, but not on {}{}",
                     join_names(by_level.rbegin()->second),
                     level == GpuDirect::kSome ? "all ranks of " : "", join_names(names)),
         "load nvidia-peermem or a driver with DMA-BUF there, and look at NCCL_NET_GDR_LEVEL and "
         "nvidia-smi topo -m"});
  }
  return findings;
}

std::vector<Finding> below_line_rate(const std::vector<LinkRate>& links,
                                     const std::vector<json>& ranks, const HostList& hosts) {
  std::map<std::string, LineRate> rates;
  const std::vector<HostTransport> transports = host_transports(ranks, hosts);
  for (std::size_t host = 0; host < hosts.names.size(); ++host) {
    rates[hosts.names[host]] =
        line_rate(ranks.at(static_cast<std::size_t>(hosts.first_rank[host])), transports[host]);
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
