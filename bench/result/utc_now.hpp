// SPDX-License-Identifier: Apache-2.0
// Formats the current time for the timestamps in result files.
#pragma once

#include <string>

namespace mergewise {

/// Returns the UTC time in ISO 8601, such as "2026-11-30T12:00:00Z".
[[nodiscard]] std::string utc_now();

}  // namespace mergewise
