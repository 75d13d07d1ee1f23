// SPDX-License-Identifier: Apache-2.0
// Runs `mergewise check` on one rank. It joins the rendezvous, checks the hosts and links, and
// prints the report on rank 0.
#pragma once

#include "bench/core/error.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/distributed/control/rank.hpp"

#include <optional>
#include <string>

namespace mergewise {

struct CheckRequest {
  std::string device = "cpu";
  Nanoseconds budget_ns = 0;
  std::string format = "table";
  std::optional<Cluster> cluster{};  ///< what the hosts must deliver
};

/// All ranks must call this, and they return the same exit code. If a rank fails, the function
/// prints one message and exits the process with code 3. Throws InputError, before it measures
/// anything, if the cluster file describes other hosts.
[[nodiscard]] ExitCode run_check(const CheckRequest& request, const RankIdentity& identity,
                                 const Rendezvous& rendezvous, const NetworkOptions& network,
                                 bool local_launch);

}  // namespace mergewise
