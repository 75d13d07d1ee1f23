// SPDX-License-Identifier: Apache-2.0
// Finds the `bucket_cap_mb` to set in each job that matches a training.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <vector>

namespace mergewise {

/// The verdict must have its rankings.
[[nodiscard]] std::vector<JobSetting> job_settings(std::span<const CaseRecord> cases,
                                                   const StrategyVerdict& verdict);

}  // namespace mergewise
