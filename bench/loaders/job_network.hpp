// SPDX-License-Identifier: Apache-2.0
// Describes a named network, to whose times the collectives of a run are held.
#pragma once

#include "bench/cost/cluster.hpp"

#include <map>
#include <optional>
#include <string>

namespace mergewise {

struct JobNetwork {
  /// These three tell it from the other networks of a run, as in a simulated job.
  std::string cluster;
  double gbps = 0;  ///< 0 if the cluster has published or measured costs
  std::optional<double> latency_us{};
  int gpus_per_node = 1;
  std::map<int, CollectiveCosts> costs{};  ///< for each number of ranks above 1 that is measured

  /// Returns "ethernet_10g at 10 Gbit/s and 30.3 us".
  [[nodiscard]] std::string title() const { return network_title(cluster, gbps, latency_us); }
};

}  // namespace mergewise
