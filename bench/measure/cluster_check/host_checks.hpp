// SPDX-License-Identifier: Apache-2.0
// Finds problems in the descriptions that the ranks give of their hosts. The functions are pure.
#pragma once

#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/result/host_records.hpp"

#include <nlohmann/json_fwd.hpp>

#include <vector>

namespace mergewise {

/// Reports mismatched versions, hardware and settings, harmful variables, busy GPUs, oversubscribed
/// cores, clock offsets, and an unused faster interface. `ranks` is the result of gather_facts().
[[nodiscard]] std::vector<Finding> host_findings(const std::vector<nlohmann::json>& ranks,
                                                 const HostList& hosts);

/// Reports ranks that share a GPU, which NCCL cannot connect.
[[nodiscard]] std::vector<Finding> shared_gpus(const std::vector<nlohmann::json>& ranks,
                                               const HostList& hosts);

}  // namespace mergewise
