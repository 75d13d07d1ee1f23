// SPDX-License-Identifier: Apache-2.0
// Collects each rank's description of its host, network interfaces, clock and software, for
// `mergewise check`.
#pragma once

#include "bench/runtime/backend/backend.hpp"

#include <nlohmann/json_fwd.hpp>

#include <string>
#include <vector>

namespace mergewise {

/// Returns the descriptions by rank. They are the elements of `ranks` in
/// docs/schema/check.schema.json, without `host`, `library` and `rdma_devices`. `routed` is the
/// interface that this rank sends through, or "" for the one that has its address. All ranks must
/// call this, and all but rank 0 get none.
[[nodiscard]] std::vector<nlohmann::json> gather_facts(ControlPlane& control,
                                                       const Backend& backend,
                                                       const std::string& routed);

/// Returns the value of each rank on rank 0, and none on the others. All ranks must call this.
[[nodiscard]] std::vector<nlohmann::json> gather_json(ControlPlane& control,
                                                      const nlohmann::json& mine);

/// Returns the value at a JSON pointer such as "/environment/host/kernel", or null if there is
/// none.
[[nodiscard]] nlohmann::json fact(const nlohmann::json& facts, const std::string& pointer);

/// Returns that value as printable text, or "" for null.
[[nodiscard]] std::string fact_text(const nlohmann::json& facts, const std::string& pointer);

}  // namespace mergewise
