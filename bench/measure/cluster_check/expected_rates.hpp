// SPDX-License-Identifier: Apache-2.0
// Checks hosts against a cluster file: it chooses the tests, and blames what delivers too little.
#pragma once

#include "bench/cost/cluster.hpp"
#include "bench/measure/cluster_check/adapters.hpp"
#include "bench/measure/cluster_check/bus_rates.hpp"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kBelowCluster = "below_cluster";

struct Bandwidth {
  enum class Scope { kInsideHost, kPair, kAllRanks };
  Scope scope = Scope::kPair;
  BusTest test{};
  double gb_per_s = 0;
  std::optional<double> expected_gb_per_s{};
  double needed_share = 0;               ///< of the expected rate; 0 if it is only shown
  bool is_expected_as_measured = false;  ///< The file has a measurement, and not only a rate.

  [[nodiscard]] bool fails() const {
    return gb_per_s < needed_share * expected_gb_per_s.value_or(0);
  }
};

/// Returns why the file says nothing about these hosts, or "".
[[nodiscard]] std::string cluster_mismatch(const Cluster& cluster, const HostList& hosts);

struct BusTester {
  std::function<std::vector<double>(const std::vector<BusTest>&)> run;  ///< as run_bus_tests()
  std::function<bool()> has_time;  ///< for a repetition; it must be the same on all ranks
};

/// Tests each host, each pair of neighbors and then all ranks. A test that fails runs again while
/// all others are idle. The hosts must have passed cluster_mismatch().
[[nodiscard]] std::vector<Bandwidth> measure_bandwidths(const Cluster& cluster,
                                                        const HostList& hosts,
                                                        const BusTester& tester);

/// Blames the network if all pairs fail, a host if all its pairs do, and otherwise the pair.
[[nodiscard]] std::vector<Finding> bandwidth_findings(const std::vector<Bandwidth>& bandwidths,
                                                      const Cluster& cluster, const HostList& hosts,
                                                      const std::vector<AdapterRate>& adapters);

}  // namespace mergewise
