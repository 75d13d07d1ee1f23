// SPDX-License-Identifier: Apache-2.0
// Implements `mergewise check`, which tests whether a cluster's ranks, hosts and links are fit for
// benchmarking. docs/clusters.md describes the checks.
#pragma once

#include "bench/measure/cluster_check/adapters.hpp"
#include "bench/measure/cluster_check/expected_rates.hpp"
#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/result/host_records.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <nlohmann/json_fwd.hpp>

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kCheckSchema = "mergewise/check/1";

struct CheckRecord {
  std::string started;  ///< UTC, ISO 8601
  std::string device;
  HostList hosts;
  std::vector<nlohmann::json> ranks;  ///< each rank's description of itself and its host
  std::vector<LinkRate> links;        ///< empty if the times are meaningless
  std::vector<LinkRate> gpu_links;    ///< between the GPUs of a host; empty likewise
  std::size_t gpu_pairs_tested = 0;
  std::vector<AdapterRate> adapters;     ///< from every rank to another host; empty likewise
  std::size_t adapter_pairs_tested = 0;  ///< 0 if each host has one rank, whose link is its host's
  std::vector<Bandwidth> pairs;          ///< of hosts, compared with each other; empty likewise
  std::string cluster;                   ///< the name of the file that the hosts were compared with
  std::vector<Bandwidth> against_file;   ///< of that comparison; empty likewise
  bool has_checked_sum = false;          ///< A GPU with a virtual clock computes none.
  std::optional<std::string> untimed;    ///< why the times are meaningless
  std::vector<Finding> findings;         ///< Problems come before notes.

  [[nodiscard]] bool needs_fix() const { return !findings.empty() && findings.front().must_fix; }
};

struct CheckSettings {
  Nanoseconds budget_ns = 0;
  std::function<bool()> stop_requested;
  /// Rank 0 calls this once the hosts are known and before they are connected, which may fail or
  /// hang. On GPUs, the record then has the findings that need no connection.
  std::function<void(const CheckRecord&)> on_hosts = [](const CheckRecord&) {};
  std::optional<Cluster> cluster{};  ///< what the hosts must deliver; see cluster_mismatch()
};

/// All ranks must call this. They get nothing if any of them was asked to stop. Only rank 0's
/// record describes the ranks and has all findings.
/// Throws BackendError if ranks cannot connect, and VerificationError if an all-reduce gives a
/// wrong sum.
[[nodiscard]] std::optional<CheckRecord> check_hosts(ControlPlane& control, Backend& backend,
                                                     const NetworkOptions& network,
                                                     const CheckSettings& settings);

[[nodiscard]] nlohmann::json to_json(const CheckRecord& record);

/// Formats a table with a row for each host.
[[nodiscard]] std::string hosts_table(const CheckRecord& record);
/// Formats each host's link measurements, the findings and the verdict. It leaves out the findings
/// in `shown`, but counts them.
[[nodiscard]] std::string findings_text(const CheckRecord& record,
                                        const std::vector<Finding>& shown = {});
/// Formats a line for each finding.
[[nodiscard]] std::string finding_lines(const std::vector<Finding>& findings);

}  // namespace mergewise
