// SPDX-License-Identifier: Apache-2.0
// Groups and ranks the cases of a simulation for its tables.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

using SimulatedCases = std::span<const CaseRecord>;

/// Splits the cases into scenarios, which are runs of cases that differ only in their strategy.
[[nodiscard]] std::vector<SimulatedCases> split_into_scenarios(SimulatedCases cases);

/// Compares the model, batch, accelerator and compressor.
[[nodiscard]] bool same_workload(const CaseRecord& a, const CaseRecord& b);

/// Returns the predicted time, or infinity for a case that has none or is not ranked.
[[nodiscard]] Nanoseconds ranked_time(const CaseRecord& record);

/// Returns the least ranked_time() of a scenario, which must not be empty.
[[nodiscard]] Nanoseconds fastest_time(SimulatedCases set);

[[nodiscard]] std::string time_cell(Nanoseconds time);  ///< in milliseconds, without the unit

}  // namespace mergewise
