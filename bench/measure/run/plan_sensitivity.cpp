// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/plan_sensitivity.hpp"

#include "bench/core/error.hpp"
#include "bench/cost/fit.hpp"
#include "bench/cost/slowed_costs.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/measure/calibration/rank_group.hpp"
#include "bench/strategies/given_plan.hpp"
#include "bench/strategies/registry.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

// Returns the cost that a calibration would have given if each point had come out at `end`.
CostModel refitted(const Calibration& calibration, Nanoseconds CalibrationPoint::* end) {
  MeasuredPoints points;
  for (const CalibrationPoint& point : calibration.points) {
    points.emplace_back(point.bytes, point.*end > 0 ? point.*end : point.ns);
  }
  return fit_cost(points).cost;
}

Profile at_interval_end(const PlannedSet& set, Nanoseconds CalibrationPoint::* end) {
  Profile profile = set.costs.profile;
  const LinkWaits waits = set.asked.waits().value_or(LinkWaits{});
  const std::string compressor = label_of(set.asked.compressor);
  for (const Calibration& calibration : set.costs.calibrations) {
    const auto vary = [&](Collective collective, std::optional<CollectiveCost>& cost) {
      if (!cost || calibration.collective != name_of(collective)) return;
      if (calibration.variant != cost->planning_variant()) return;
      // A run measures no `isolated` costs.
      auto& planned = cost->beside_compute ? cost->beside_compute : cost->back_to_back;
      planned = slowed(refitted(calibration, end), collective, profile.ranks.value_or(1), waits);
    };
    vary(Collective::kAllReduce, profile.all_reduce);
    vary(Collective::kAllGather, profile.all_gather);
    vary(Collective::kReduceScatter, profile.reduce_scatter);
    vary(Collective::kAllToAll, profile.all_to_all);
    if (calibration.compressor == compressor &&
        !(set.asked.waits() && calibration.compressor_part == "rounds")) {
      part_of(profile.compressors[set.asked.compressor.id], calibration.compressor_part) =
          refitted(calibration, end);
    }
  }
  return profile;
}

// Of several other plans, the one whose prediction is furthest from the strategy's own is kept.
void keep_if_furthest(PlannedStrategy& strategy, OtherPlan other) {
  const Nanoseconds own = strategy.planned.timeline.iteration_ns;
  if (!strategy.other_plan ||
      std::abs(other.predicted_ns - own) > std::abs(strategy.other_plan->predicted_ns - own)) {
    strategy.other_plan = std::move(other);
  }
}

void plan_again(PlannedSet& set, const Profile& varied, const char* costs) {
  for (PlannedStrategy& strategy : set.strategies) {
    if (!strategy.given_options || !strategy.probes.empty()) continue;
    const TimeModel model(on_stream(as_replayed(varied), strategy.stream));
    MergePlan plan;
    try {
      plan = make_strategy(strategy.strategy)->plan(model, *strategy.given_options);
    } catch (const UnsupportedError&) {
      continue;  // A search that reaches its limit under these costs has no plan to compare.
    }
    if (given_buckets(plan) == given_buckets(strategy.planned.plan)) continue;
    const TimeModel calibrated(on_stream(as_replayed(set.costs.profile), strategy.stream));
    keep_if_furthest(strategy, {costs, plan.ends(), predict_iteration(calibrated, plan)});
  }
}

}  // namespace

void find_other_plans(PlannedSet& set) {
  // A modeled network's costs are exact, and one rank has none.
  if (set.costs.calibrations.empty() || set.asked.shape.held || set.asked.ranks() == 1) return;
  plan_again(set, at_interval_end(set, &CalibrationPoint::low_ns), "low");
  plan_again(set, at_interval_end(set, &CalibrationPoint::high_ns), "high");
}

}  // namespace mergewise
