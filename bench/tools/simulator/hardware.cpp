// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/hardware.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

bool has_times(const Cluster& cluster) {
  return cluster.published() || !cluster.measurements.empty();
}

std::vector<std::string> gpus_of(const Cluster& cluster, const SimulateConfig& config) {
  if (!config.accelerator_names.empty() || cluster.accelerator.empty()) return config.accelerators;
  return {cluster.accelerator};
}

LinkKind own_link(const Accelerator& gpu) {
  return gpu.node_link.empty() ? usual_node_kind(gpu.node_gbps) : link_kind_from(gpu.node_link);
}

// A given rate can be too low for NVLink, or too high for anything else.
LinkKind assumed_node_kind(const Cluster& cluster, std::optional<double> gbps,
                           const SimulateConfig& config) {
  const LinkKind own =
      cluster.node_link
          ? *cluster.node_link
          : own_link(load_accelerator(gpus_of(cluster, config).front(), accelerators_directory()));
  return !gbps || (own == LinkKind::kHost && *gbps <= kFastestPcieGbps) ? own
                                                                        : usual_node_kind(*gbps);
}

double usual_node_gbps(const Cluster& cluster, const std::string& named_kind,
                       const SimulateConfig& config) {
  const std::vector<std::string> gpus = gpus_of(cluster, config);
  std::set<double> rates;
  for (const std::string& id : gpus) {
    const Accelerator gpu = load_accelerator(id, accelerators_directory());
    const LinkKind kind = named_kind.empty() ? own_link(gpu) : link_kind_from(named_kind);
    double gbps = kind == own_link(gpu) ? gpu.node_gbps : 0;
    if (gbps == 0 && kind == LinkKind::kPcie) gbps = gpu.pcie_gbps;
    const bool may_assume =
        !named_kind.empty() || !gpu.node_link.empty() || config.measured.step_ms;
    rates.insert(gbps == 0 && may_assume ? usual_gbps(kind) : gbps);
  }
  if (rates.size() == 1 && *rates.begin() > 0) return *rates.begin();
  throw InputError(fmt::format(
      "no single rate between the GPUs of a node is known for {}: give it in Gbit/s, with "
      "--node-gbps or `hardware.node_gbps`",
      join(gpus)));
}

void change_node_link(Cluster& cluster, const HardwareConfig& hardware,
                      const SimulateConfig& config) {
  const bool named = !hardware.node_link.empty();
  if (cluster.node && !hardware.node_gbps && !named) return;
  const LinkKind kind = named ? link_kind_from(hardware.node_link)
                              : assumed_node_kind(cluster, hardware.node_gbps, config);
  // A file that names no kind has an achieved rate, which stands whatever the kind.
  const bool stands =
      cluster.node && (has_times(cluster) || cluster.node_link.value_or(kind) == kind);
  cluster.node_link = kind;
  if (stands && !hardware.node_gbps) return;
  cluster.node =
      link_of(kind, hardware.node_gbps ? *hardware.node_gbps
                                       : usual_node_gbps(cluster, hardware.node_link, config));
}

void change_nodes(Cluster& cluster, const HardwareConfig& hardware, const SimulateConfig& config) {
  const int gpus = hardware.gpus_per_node.value_or(cluster.gpus_per_node);
  const auto contradicts = [](const std::string& named, std::optional<LinkKind> own) {
    return !named.empty() && own && *own != link_kind_from(named);
  };
  const bool changes = gpus != cluster.gpus_per_node || hardware.node_gbps ||
                       hardware.network_latency_us ||
                       contradicts(hardware.transport, cluster.transport) ||
                       contradicts(hardware.node_link, cluster.node_link);
  if (changes && has_times(cluster)) {
    throw InputError(fmt::format(
        "cluster '{}' has measured costs, so its nodes and links cannot be changed: leave out "
        "either the cluster or the description of the hardware",
        cluster.name));
  }
  if (gpus != cluster.gpus_per_node) cluster.name += " with " + bare_nodes(hardware).name;
  cluster.gpus_per_node = gpus;
  if (gpus == 1 && hardware.node_gbps) {
    throw InputError(
        "a node with one GPU has no link inside: leave out its rate, or give --gpus-per-node or "
        "`hardware.gpus_per_node`");
  }
  if (gpus > 1) change_node_link(cluster, hardware, config);
}

void change_transport(Cluster& cluster, LinkKind kind) {
  const bool differs = transport_of(cluster) != kind;
  cluster.transport = kind;
  if (has_times(cluster) || !cluster.has_network) return;
  if (differs) cluster.network.alpha_ns = link_of(kind, 1).alpha_ns;
  cluster = with_bandwidth(cluster, line_gbps_of(cluster));
}

// `bandwidth` is an index into the config's list, if it has one.
Cluster changed_cluster(Cluster cluster, const HardwareConfig& hardware,
                        const SimulateConfig& config, std::size_t bandwidth) {
  change_nodes(cluster, hardware, config);
  if (!hardware.transport.empty()) change_transport(cluster, link_kind_from(hardware.transport));
  if (!config.bandwidths_gbps.empty()) {
    try {
      cluster = with_bandwidth(cluster, config.bandwidths_gbps[bandwidth]);
    } catch (const InputError& error) {
      if (!config.root || config.flags) throw;
      config.root->at("bandwidths_gbps").as_list()[bandwidth].fail(error.what());
    }
  }
  if (hardware.network_latency_us) cluster.network.alpha_ns = 1e3 * *hardware.network_latency_us;
  return cluster;
}

SimulatedNetwork network_of(const Cluster& described, const SimulateConfig& config,
                            std::size_t bandwidth) {
  HardwareConfig given = config.hardware.value_or(HardwareConfig{});
  const auto is_card = [](const std::string& name) {
    return match_gpu(name, accelerators_directory()).pcie;
  };
  const std::vector<std::string>& names = config.accelerator_names;
  if (given.node_link.empty() && !described.node && given.node_gbps <= kFastestPcieGbps &&
      !names.empty() && std::ranges::all_of(names, is_card))
    given.node_link = "pcie";
  SimulatedNetwork network{changed_cluster(described, given, config, bandwidth)};
  const Cluster& cluster = network.cluster;
  if (!has_times(cluster)) network.gbps = line_gbps_of(cluster);
  const auto assume = [&](std::string HardwareConfig::* flag, LinkKind other) {
    if (!(given.*flag).empty()) return;
    HardwareConfig changed = given;
    changed.*flag = name_of(other);
    SimulateConfig one_gpu = config;  // Several GPUs may differ in the rate of the other kind.
    one_gpu.accelerators.resize(1);
    network.assumed.push_back({other, changed_cluster(described, changed, one_gpu, bandwidth)});
  };
  if (!described.transport) {
    assume(&HardwareConfig::transport,
           transport_of(cluster) == LinkKind::kTcp ? LinkKind::kRdma : LinkKind::kTcp);
  }
  if (!network.assumed.empty() && network.assumed[0].other == LinkKind::kRdma &&
      cluster.has_network)
    network.with_rdma = network.assumed[0].cluster;
  if (cluster.gpus_per_node > 1 && described.node_link != node_link_of(cluster)) {
    assume(&HardwareConfig::node_link,
           node_link_of(cluster) == LinkKind::kPcie ? LinkKind::kHost : LinkKind::kPcie);
  }
  return network;
}

}  // namespace

Cluster bare_nodes(const HardwareConfig& hardware) {
  Cluster cluster;
  cluster.gpus_per_node = hardware.gpus_per_node.value_or(1);
  cluster.name = counted(cluster.gpus_per_node, "GPU") + " per node";
  cluster.has_network = false;
  return cluster;
}

std::vector<SimulatedNetwork> networks_of(const Cluster& cluster, const SimulateConfig& config) {
  std::vector<SimulatedNetwork> networks;
  SimulateConfig with_latency = config;
  for (std::size_t latency = 0; latency < std::max<std::size_t>(config.latencies_us.size(), 1);
       ++latency) {
    if (latency > 0)
      with_latency.hardware.value().network_latency_us = config.latencies_us[latency];
    for (std::size_t rate = 0; rate < std::max<std::size_t>(config.bandwidths_gbps.size(), 1);
         ++rate) {
      SimulatedNetwork& network = networks.emplace_back(network_of(cluster, with_latency, rate));
      network.nodes = network.cluster.name;
      if (!config.latencies_us.empty())
        network.cluster.name += fmt::format(", latency {} us", config.latencies_us[latency]);
    }
  }
  return networks;
}

}  // namespace mergewise
