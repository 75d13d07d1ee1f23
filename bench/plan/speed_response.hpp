// SPDX-License-Identifier: Apache-2.0
// Predicts how the step of a plan follows the speed of the machine, on a network that stays as it
// is.
#pragma once

#include "bench/cost/profile.hpp"
#include "bench/plan/merge_plan.hpp"

#include <span>
#include <vector>

namespace mergewise {

struct SpeedPoint {
  Nanoseconds compute_ns = 0;  ///< of a step without communication
  Nanoseconds step_ns = 0;
};

/// Returns the plan's steps if the layers, the copies and the compressor all take from an eighth to
/// eight times as long as in the profile. Lines between the points are within 0.1 % of the
/// prediction. There are none if the layers take no time. Throws like predict().
[[nodiscard]] std::vector<SpeedPoint> speed_response(const Profile& profile, const MergePlan& plan);

/// Interpolates between at least two points with increasing `compute_ns`, and extends their ends.
[[nodiscard]] Nanoseconds step_at(std::span<const SpeedPoint> response, Nanoseconds compute_ns);

}  // namespace mergewise
