// SPDX-License-Identifier: Apache-2.0
// Finds slow hosts by comparing each pair of neighbors with the best pair, which needs no file.
#pragma once

#include "bench/measure/cluster_check/adapters.hpp"
#include "bench/measure/cluster_check/bandwidth.hpp"

#include <vector>

namespace mergewise {

/// Runs an all-gather on each pair of neighbors. A host without a passing pair then meets a host of
/// the best pair, and other slow pairs run again alone. One host gives no rows.
[[nodiscard]] std::vector<Bandwidth> compare_pairs(const HostList& hosts, const BusTester& tester);

/// Blames each host that was slow with the best pair too, and otherwise the pair. `pairs` are the
/// rows of compare_pairs().
[[nodiscard]] std::vector<Finding> slow_host_findings(const std::vector<Bandwidth>& pairs,
                                                      const HostList& hosts,
                                                      const std::vector<AdapterRate>& adapters);

}  // namespace mergewise
