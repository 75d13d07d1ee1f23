// SPDX-License-Identifier: Apache-2.0
// Corrects the samples of real layers on a modeled or slowed link to one speed of the machine. A
// step's forward pass tells that speed, and the performance model tells what it did to the step.
// The backward pass is never used, because overlap slows it, and that belongs into the result.
// docs/scaling.md has the method.
#pragma once

#include "bench/result/case_record.hpp"

#include <optional>
#include <span>
#include <vector>

namespace mergewise {

/// Returns whether the case has samples, a `steps_by_speed`, and a measured speed.
[[nodiscard]] bool can_be_corrected(const CaseRecord& record);

/// Sets `timed.corrected` of all such cases. The speed is the median of all samples of a workload
/// on one number of processes, in all the launches. A job with a ratio gets the speed at which it
/// has that ratio, if that is near its own. All launches must have the same cases in the same
/// order.
void correct_to_one_speed(const std::vector<std::span<CaseRecord>>& launches);

/// Returns the ratio of the job at the speed of stated_summary().
[[nodiscard]] std::optional<double> stated_ratio(const CaseRecord& record);

}  // namespace mergewise
