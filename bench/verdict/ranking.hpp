// SPDX-License-Identifier: Apache-2.0
// Formats the tables that `mergewise run` prints, which rank the strategies by iteration time.
#pragma once

#include "bench/result/result.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Returns one table for each workload and rank count. Of each compressor, the fastest case
/// comes first, and cases without times come last, with their reason. A warning precedes a table
/// whose times cannot be trusted. A remark on all cases, or on all of a table, is made once.
[[nodiscard]] std::string ranking(const std::vector<CaseRecord>& cases);

}  // namespace mergewise
