// SPDX-License-Identifier: Apache-2.0
// Applies the survey of links to the pairs of GPUs inside each host. The functions are pure.
#pragma once

#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/measure/cluster_check/probe_rounds.hpp"
#include "bench/result/host_records.hpp"

#include <map>
#include <string>
#include <vector>

namespace mergewise {

struct GpuEndpoints {
  HostList gpus;  ///< Each rank takes the place of a host, and is named as in "rank 3 on n07".
  std::map<std::string, std::string> host_of;  ///< by such a name
};
[[nodiscard]] GpuEndpoints gpu_endpoints(const HostList& hosts);

/// Schedules every pair of ranks that share a host. All hosts measure at the same time.
[[nodiscard]] std::vector<Round> pairs_inside_hosts(const HostList& hosts);

/// Converts the findings of a survey of gpu_endpoints() to notes about their hosts. They need no
/// fix, because many machines connect only some pairs by NVLink or by one PCIe switch.
[[nodiscard]] std::vector<Finding> gpu_pair_notes(std::vector<Finding> findings,
                                                  const GpuEndpoints& endpoints);

}  // namespace mergewise
