// SPDX-License-Identifier: Apache-2.0
// Finds the facts of this machine on which the config of a run depends.
#pragma once

#include "bench/config/resolve_config.hpp"
#include "bench/distributed/control/rank.hpp"

namespace mergewise {

/// Looks for GPUs only if the request runs on them. Missing GPUs are no error here, so that a
/// mistake in the request is reported first: check_backend() names them. A dry run forks, so call
/// this before any thread starts.
[[nodiscard]] MachineFacts machine_facts(const RunRequest& request, const RankIdentity& identity,
                                         bool is_dry_run = false);

}  // namespace mergewise
