// SPDX-License-Identifier: Apache-2.0
// Makes the tables of a screen that sum up several measured jobs.
#pragma once

#include "bench/result/job_link.hpp"
#include "bench/result/result.hpp"
#include "bench/screen/screen_table.hpp"

#include <span>
#include <vector>

namespace mergewise {

/// Returns one table of strategies by jobs, if it fits `width` and if each job has its own model or
/// a compressor has no scores. Otherwise it returns a table of the jobs and one of the scores.
[[nodiscard]] std::vector<ScreenTable> overview_tables(std::span<const CaseRecord> cases,
                                                       const Profiles& profiles,
                                                       const StrategyVerdict& verdict,
                                                       std::size_t width);

}  // namespace mergewise
