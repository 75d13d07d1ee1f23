// SPDX-License-Identifier: Apache-2.0
// Finds the strategies that would make another plan if the calibrated costs were off by their
// uncertainty.
#pragma once

#include "bench/measure/run/plan_cases.hpp"

namespace mergewise {

/// Plans each strategy again with the costs at both ends of the calibrations' confidence intervals,
/// and with the nominal costs of an emulated link. Sets `other_plan` where that changes the plan.
/// Costs without a calibration stay as they are, and so do plans that were given or measured.
void find_other_plans(PlannedSet& set);

}  // namespace mergewise
