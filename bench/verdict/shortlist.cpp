// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/shortlist.hpp"

#include "bench/loaders/planning.hpp"

#include <algorithm>

namespace mergewise {

std::vector<ShortlistEntry> choose_shortlist(std::span<const PredictedPlan> plans,
                                             std::size_t max_count) {
  const auto robust = std::ranges::find(plans, kRobustStrategy, &PredictedPlan::strategy);
  std::vector<ShortlistEntry> entries(plans.size());
  std::vector<std::size_t> distinct;
  for (std::size_t i = 0; i < plans.size(); ++i) {
    // A plan has the name of the first strategy that made it, or `robust` unless that first one is
    // a baseline.
    std::size_t named = plans[i].first_with_plan;
    if (robust != plans.end() && robust->first_with_plan == named &&
        plans[named].strategy != kPerTensorBaseline && plans[named].strategy != kDdpBaseline)
      named = static_cast<std::size_t>(robust - plans.begin());
    entries[i].measured_as = named;
    if (named == i) distinct.push_back(i);
  }
  std::ranges::stable_sort(distinct, {}, [&](std::size_t i) { return plans[i].step_ns; });
  for (std::size_t place = 0; place < distinct.size(); ++place) {
    const std::size_t i = distinct[place];
    entries[i].kept = place < max_count || plans[i].strategy == kPerTensorBaseline;
  }
  for (std::size_t i = 0; i < plans.size(); ++i) {
    const std::string& id = plans[i].strategy;
    if (id == kDdpBaseline || id == "optimal" || id == kRobustStrategy)
      entries[entries[i].measured_as].kept = true;
  }
  const auto usable =
      std::ranges::find_if(distinct, [&](std::size_t i) { return plans[i].suits_training; });
  if (usable != distinct.end()) entries[*usable].kept = true;
  return entries;
}

}  // namespace mergewise
