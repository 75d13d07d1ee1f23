// SPDX-License-Identifier: Apache-2.0
// Summarizes a large simulation for the terminal.
#pragma once

#include "bench/measure/result/result.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Summarizes many cases: how often each strategy is the fastest, how far it is from the fastest,
/// where bucketing is slower than no bucketing, and what was skipped.
[[nodiscard]] std::string simulated_summary(const std::vector<CaseRecord>& cases);

}  // namespace mergewise
