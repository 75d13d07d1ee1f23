// SPDX-License-Identifier: Apache-2.0
// Checks hosts against a cluster file: it chooses the tests, and blames what delivers too little.
#pragma once

#include "bench/cost/cluster.hpp"
#include "bench/measure/cluster_check/bandwidth.hpp"
#include "bench/result/host_records.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Returns why the file says nothing about these hosts, or "".
[[nodiscard]] std::string cluster_mismatch(const Cluster& cluster, const HostList& hosts);

/// Tests each host, the best of `pairs` and then all ranks. A test that fails runs again while all
/// others are idle. The hosts must have passed cluster_mismatch(), and `pairs` are their rows of
/// compare_pairs().
[[nodiscard]] std::vector<Bandwidth> compare_with_file(const Cluster& cluster,
                                                       const HostList& hosts,
                                                       const std::vector<Bandwidth>& pairs,
                                                       const BusTester& tester);

/// Blames a host for its own all-reduce, and the network for the best pair. It blames the network
/// for all ranks too, unless a finding in `known` explains that.
[[nodiscard]] std::vector<Finding> file_findings(const std::vector<Bandwidth>& rows,
                                                 const Cluster& cluster, const HostList& hosts,
                                                 const std::vector<Finding>& known);

}  // namespace mergewise
