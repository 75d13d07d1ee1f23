// SPDX-License-Identifier: Apache-2.0
// Finds a network that is slower than its hardware. A comparison of the links with each other
// cannot show that.
#pragma once

#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/result/host_records.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <nlohmann/json_fwd.hpp>

#include <filesystem>
#include <vector>

namespace mergewise {

inline constexpr const char* kBelowLineRate = "below_line_rate";
inline constexpr const char* kNoGpuDirect = "no_gpudirect";
inline constexpr const char* kSocketTransport = "socket_transport";

/// Returns this host's RDMA devices as `{name, gbps}`. The rate is null unless a port is active.
[[nodiscard]] nlohmann::json rdma_devices(const std::filesystem::path& sys = "/sys/class");

/// Returns each rank's `rdma_devices` and `environment.nccl_transport`, in the form of
/// gather_facts(), or nothing on CPUs. All ranks must call this, after they have connected.
[[nodiscard]] std::vector<nlohmann::json> gather_transports(ControlPlane& control,
                                                            Backend& backend);

/// Returns notes if NCCL or libfabric uses TCP on hosts that have an RDMA device. Ranks that
/// `hosts` does not list are ignored.
[[nodiscard]] std::vector<Finding> socket_fallback(const std::vector<nlohmann::json>& ranks,
                                                   const HostList& hosts);

/// Returns notes about hosts that lack GPUDirect RDMA although others use it. Many clusters have it
/// nowhere, which is no finding.
[[nodiscard]] std::vector<Finding> missing_gpu_direct(const std::vector<nlohmann::json>& ranks,
                                                      const HostList& hosts);

/// Returns a note if links carry less than a tenth of the rate that their slower end reports.
[[nodiscard]] std::vector<Finding> below_line_rate(const std::vector<LinkRate>& links,
                                                   const std::vector<nlohmann::json>& ranks,
                                                   const HostList& hosts);

}  // namespace mergewise
