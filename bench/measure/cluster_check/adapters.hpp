// SPDX-License-Identifier: Apache-2.0
// Applies the survey of links to every rank, because each GPU of a host may have its own network
// adapter. The functions are pure.
#pragma once

#include "bench/measure/cluster_check/gpu_pairs.hpp"

#include <vector>

namespace mergewise {

/// What one rank sent to a rank of a neighboring host, while the other ranks of both were idle.
struct AdapterRate {
  int rank = 0;
  int peer = 0;
  double gbps = 0;
};

/// Schedules rank i of each host against rank i of its neighbors, one i at a time. The pairs are
/// those of gpu_endpoints().
[[nodiscard]] std::vector<Round> adapter_pairs(const HostList& hosts);

/// Converts the links of a survey between `ends`, which are hosts or gpu_endpoints().
[[nodiscard]] std::vector<AdapterRate> adapter_rates(const std::vector<LinkRate>& links,
                                                     const HostList& ends);

/// Converts the findings of that survey to findings about hosts.
[[nodiscard]] std::vector<Finding> adapter_findings(std::vector<Finding> findings,
                                                    const GpuEndpoints& endpoints);

/// Leaves out the problems of hosts that a problem in `known` has blamed already.
[[nodiscard]] std::vector<Finding> without_repeats(std::vector<Finding> findings,
                                                   const std::vector<Finding>& known);

}  // namespace mergewise
