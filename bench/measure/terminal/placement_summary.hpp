// SPDX-License-Identifier: Apache-2.0
// Formats the "Hosts:" lines of a run's output, which show where the ranks ran.
#pragma once

#include "bench/result/result.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Returns a line for each distinct placement, such as "Hosts:  4 ranks on n1 (2), n2 (2)".
[[nodiscard]] std::string placement_summary(const std::vector<CaseRecord>& cases);

}  // namespace mergewise
