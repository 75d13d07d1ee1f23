// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/hardware.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

namespace mergewise {
namespace {

// Rounded to a bit/s, since 8 / (8 / x) need not be x.
double described_gbps(const Cluster& cluster) {
  const Nanoseconds beta = cluster.network.beta_ns_per_byte;
  const bool has_times = cluster.published() || !cluster.measurements.empty();
  return has_times || beta <= 0 ? 0 : std::round(8e9 / beta) / 1e9;
}

double usual_node_gbps(const Cluster& cluster, const SimulateConfig& config) {
  const bool named = config.root->find("accelerators").has_value();
  std::vector<std::string> gpus = config.accelerators;
  if (!named && !cluster.accelerator.empty()) gpus = {cluster.accelerator};
  std::set<double> rates;
  for (const std::string& gpu : gpus)
    rates.insert(load_accelerator(gpu, accelerators_directory()).node_gbps);
  if (rates.size() == 1 && *rates.begin() > 0) return *rates.begin();
  throw InputError(fmt::format(
      "no single rate between the GPUs of a node is known for {}: give it in Gbit/s, with "
      "--node-gbps or `hardware.node_gbps`",
      join(gpus)));
}

void change_nodes(Cluster& cluster, const HardwareConfig& hardware, const SimulateConfig& config) {
  const int gpus = hardware.gpus_per_node.value_or(cluster.gpus_per_node);
  const bool changes =
      gpus != cluster.gpus_per_node || hardware.node_gbps || hardware.network_latency_us;
  if (changes && (cluster.published() || !cluster.measurements.empty())) {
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
  if (gpus == 1 || (cluster.node && !hardware.node_gbps)) return;
  cluster.node =
      usual_node_link(hardware.node_gbps ? *hardware.node_gbps : usual_node_gbps(cluster, config));
}

}  // namespace

Cluster bare_nodes(const HardwareConfig& hardware) {
  Cluster cluster;
  cluster.gpus_per_node = hardware.gpus_per_node.value_or(1);
  cluster.name = counted(cluster.gpus_per_node, "GPU") + " per node";
  cluster.has_network = false;
  return cluster;
}

std::vector<SimulatedNetwork> networks_of(Cluster cluster, const SimulateConfig& config) {
  if (config.hardware) change_nodes(cluster, *config.hardware, config);
  std::vector<SimulatedNetwork> networks;
  if (config.bandwidths_gbps.empty()) networks.push_back({cluster, described_gbps(cluster)});
  for (const double gbps : config.bandwidths_gbps) {
    try {
      networks.push_back({with_bandwidth(cluster, gbps), gbps});
    } catch (const InputError& error) {
      if (config.source == kQuerySource) throw;
      config.root->at("bandwidths_gbps").as_list()[networks.size()].fail(error.what());
    }
  }
  if (config.hardware && config.hardware->network_latency_us) {
    for (SimulatedNetwork& network : networks) {
      network.cluster.network.alpha_ns = 1e3 * *config.hardware->network_latency_us;
    }
  }
  return networks;
}

}  // namespace mergewise
