// SPDX-License-Identifier: Apache-2.0
// Chooses the plans that `recommend` measures, by their predictions.
#pragma once

#include "bench/core/units.hpp"

#include <cstddef>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

struct PredictedPlan {
  std::string strategy;
  Nanoseconds step_ns = 0;
  std::size_t first_with_plan = 0;  ///< the index of the first entry that has the same plan
  bool suits_training = false;
};

struct ShortlistEntry {
  bool kept = false;
  std::size_t measured_as = 0;  ///< the index of the entry under whose name this plan is ranked
};

/// Keeps the `max_count` distinct plans with the best predictions. It also keeps the plans of
/// `wfbp`, `ddp`, `optimal` and `robust`, and the best one that suits a training. Of equal
/// predictions, the first one wins.
[[nodiscard]] std::vector<ShortlistEntry> choose_shortlist(std::span<const PredictedPlan> plans,
                                                           std::size_t max_count);

}  // namespace mergewise
