// SPDX-License-Identifier: Apache-2.0
// Describes the jobs of a run. Each has a size, the processes that run it, and one network.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/cost/cluster.hpp"

#include <compare>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Tells a named network from the others, as in a simulated job. It is empty for any other network.
struct NetworkName {
  std::string cluster{};
  double gbps = 0;  ///< 0 if the cluster has published or measured costs
  std::optional<double> latency_us{};

  [[nodiscard]] bool empty() const { return cluster.empty(); }
  /// Returns "ethernet_10g at 10 Gbit/s and 30.3 us".
  [[nodiscard]] std::string title() const { return network_title(cluster, gbps, latency_us); }
  friend auto operator<=>(const NetworkName&, const NetworkName&) = default;
};

struct NamedNetwork {
  NetworkName name;
  int gpus_per_node = 1;
  std::map<int, CollectiveCosts> costs{};     ///< for each number of ranks above 1 that is measured
  std::shared_ptr<const Cluster> measured{};  ///< its file, if that has measured times
};

/// The times to which each collective of a job is held.
struct HeldCosts {
  NetworkName name{};  ///< empty for a link of `a_us` and `gbps`
  CollectiveCosts costs{};
  RunConfig::Link link{};  ///< that link, or else the latency and the rate of an all-reduce
  bool one_node = false;   ///< All ranks would share a node of the named network.
  std::shared_ptr<const Cluster> measured{};  ///< as in NamedNetwork
};

struct JobShape {
  int ranks = 1;
  int running_ranks = ranks;
  std::optional<HeldCosts> held{};  ///< Without it, the network is the real one.

  [[nodiscard]] NetworkName network() const { return held ? held->name : NetworkName(); }
  [[nodiscard]] bool has_named_network() const { return held && !held->name.empty(); }
  [[nodiscard]] bool has_link() const { return held && held->name.empty(); }
};

/// Lists the jobs of a run, and those of a simulation that predicts it, by their ranks. `networks`
/// are those that the config names. One rank is on none of them.
[[nodiscard]] std::vector<JobShape> job_shapes(const RunConfig& config,
                                               std::span<const NamedNetwork> networks);

}  // namespace mergewise
