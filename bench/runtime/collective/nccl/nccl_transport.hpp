// SPDX-License-Identifier: Apache-2.0
// Records which network NCCL chose. NCCL reports that only in its debug log, so the log is
// redirected into this process. The lines that the user asked for are passed on.
#pragma once

#include <nlohmann/json_fwd.hpp>

namespace mergewise {

/// Redirects the log by setting NCCL_DEBUG and its related variables. Call it before NCCL logs
/// anything, while no other thread reads the environment. Later calls do nothing. If the log cannot
/// be redirected, it stays as it is and the transport is unknown.
void record_nccl_transport();

/// Adds `nccl_transport` to a result's environment record, and puts the user's own values of the
/// variables back into its `settings`. The network is known once a communicator exists, and the
/// paths after its first collective. Call record_nccl_transport() first.
void describe_nccl_transport(nlohmann::json& environment);

}  // namespace mergewise
