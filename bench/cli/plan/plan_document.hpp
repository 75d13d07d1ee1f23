// SPDX-License-Identifier: Apache-2.0
// Serializes a plan with its tensor names and its prediction as JSON (mergewise/plan/1). `mergewise
// plan` prints and writes this document, and mergewise_torch applies it.
#pragma once

#include "bench/cost/profile.hpp"
#include "bench/loaders/planning.hpp"

#include <nlohmann/json_fwd.hpp>

namespace mergewise {

/// `planned` must have been made from `profile`. Unknown values are null.
[[nodiscard]] nlohmann::json plan_document(const PlannedCase& planned, const Profile& profile);

}  // namespace mergewise
