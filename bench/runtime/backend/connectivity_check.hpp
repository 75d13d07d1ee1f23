// SPDX-License-Identifier: Apache-2.0
// Tests the TCP connections that Gloo is about to make. Gloo itself just hangs when a firewall or
// an MTU mismatch blocks them, and does not know which interface its traffic uses.
#pragma once

#include "bench/distributed/control/control_plane.hpp"
#include "bench/result/host_records.hpp"

#include <string>
#include <utility>
#include <vector>

namespace mergewise {

using RankPairs = std::vector<std::pair<int, int>>;

/// The neighbours in a ring of the first `ranks` ranks.
[[nodiscard]] RankPairs ring_pairs(int ranks);
/// Every pair of the first `ranks` ranks.
[[nodiscard]] RankPairs all_pairs(int ranks);

struct Connectivity {
  /// The interfaces that this rank's data leave by, an unexpected one first; none if it is unknown.
  std::vector<std::string> interfaces;
  std::vector<Finding> failures;  ///< pairs that cannot work, by cause
  std::vector<Finding>
      wrong_interfaces;  ///< hosts that use an interface other than their address's
};

/// Probes the connection of each pair. All ranks must call it with the same pairs, and they get the
/// same findings. Pairs within a host are skipped. A pair fails only if it fails twice, and all
/// ranks responded in between.
[[nodiscard]] Connectivity check_connectivity(ControlPlane& control, const NetworkOptions& network,
                                              const RankPairs& pairs);

}  // namespace mergewise
