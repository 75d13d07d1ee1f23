// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/robust.hpp"

#include "bench/core/error.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/strategies/explain.hpp"
#include "bench/strategies/optimal.hpp"
#include "bench/strategies/robustness.hpp"
#include "bench/strategies/tuned.hpp"

#include <algorithm>
#include <iterator>
#include <limits>

namespace mergewise {
namespace {

using Boundaries = std::vector<std::size_t>;

using detail::kMaxPrice;
using detail::kSlowerLink;

// A local search ends when it has predicted this many buckets. Real models need far fewer.
constexpr std::size_t kMaxPredictedBuckets = 400'000;

class RobustSearch {
 public:
  explicit RobustSearch(const TimeModel& model)
      : model_(model),
        searched_(detail::searched_boundaries(model)),
        optimum_(best_known_plan()),
        optimum_ns_(predict_iteration(model, optimum_)),
        bucket_ns_(detail::bucket_surcharge(model, optimum_ns_)) {}

  [[nodiscard]] bool limited() const { return limited_; }

  Boundaries run() {
    if (optimum_ns_ <= 0) return optimum_;
    // Slower compute acts like a faster link, and exposes a large last bucket.
    std::vector<Boundaries> seeds{add_scenario(1 / kSlowerLink, 0), add_scenario(kSlowerLink, 0),
                                  add_scenario(1, bucket_ns_),
                                  add_scenario(kSlowerLink, bucket_ns_)};
    // A plan with the boundaries of two plans often suits the links of both.
    Boundaries both;
    std::ranges::set_union(seeds[2], seeds[3], std::back_inserter(both));
    for (int divisor = 2; divisor <= 32 && rated(seeds.back()).regret == kTooSlow; divisor *= 4) {
      seeds.push_back(optimum_of(
          model_.with_scaled_costs(1 + (kSlowerLink - 1) / divisor, bucket_ns_ / divisor)));
    }
    seeds.push_back(std::move(both));
    RatedPlan best = rated(optimum_);
    for (Boundaries& seed : seeds) keep_better(best, std::move(seed));
    while (improve(best)) {
    }
    return best.ends;
  }

 private:
  static constexpr double kTooSlow = std::numeric_limits<double>::infinity();

  struct CostScenario {
    TimeModel model;
    Nanoseconds optimum_ns;
  };
  struct RatedPlan {
    Boundaries ends;
    double regret;
  };

  // With noisy tables, the proof of a scenario's optimum can exceed the limit of `optimal`.
  [[nodiscard]] Boundaries optimum_of(const TimeModel& model) const {
    const TimeModel coarse = model.merged(searched_);
    Boundaries ends = coarse.only_transfers() ? Optimal().plan(coarse, {}).ends()
                                              : detail::nearly_optimal_ends(coarse);
    for (std::size_t& end : ends) end = searched_[end - 1];
    return ends;
  }

  Boundaries best_known_plan() {
    try {
      return Optimal().plan(model_, {}).ends();
    } catch (const UnsupportedError&) {
      limited_ = true;
      // The narrower search can miss even a plan that a single cap gives.
      return std::min(optimum_of(model_), Tuned().plan(model_, {}).ends(),
                      [&](const Boundaries& a, const Boundaries& b) {
                        return predict_iteration(model_, a) < predict_iteration(model_, b);
                      });
    }
  }

  // Returns the scenario's optimal plan.
  Boundaries add_scenario(double factor, Nanoseconds bucket_ns) {
    TimeModel worse = model_.with_scaled_costs(factor, bucket_ns);
    Boundaries ends = optimum_of(worse);
    const Nanoseconds time = predict_iteration(worse, ends);
    scenarios_.push_back({std::move(worse), time});
    return ends;
  }

  [[nodiscard]] RatedPlan rated(Boundaries ends) const {
    const MergePlan plan = plan_from_ends("robust", ends, model_.collective());
    const double price = predict_iteration(model_, plan) / optimum_ns_ - 1;
    if (price > kMaxPrice) return {std::move(ends), kTooSlow};
    double sum = price * price;
    for (const CostScenario& scenario : scenarios_) {
      const double regret =
          std::max(predict_iteration(scenario.model, plan) / scenario.optimum_ns - 1, 0.0);
      sum += regret * regret;
    }
    return {std::move(ends), sum};
  }

  bool keep_better(RatedPlan& best, Boundaries ends) const {
    RatedPlan other = rated(std::move(ends));
    // A difference that rounding could make is a tie, and goes to the plan with fewer buckets.
    const double margin = other.ends.size() < best.ends.size() ? 1e-14 : -1e-12;
    if (other.regret > best.regret + margin) return false;
    best = std::move(other);
    return true;
  }

  // At each place, it removes the boundary, or else moves a neighbour there or adds one.
  bool improve(RatedPlan& best) {
    bool improved = false;
    Boundaries places;
    std::ranges::set_union(searched_, best.ends, std::back_inserter(places));
    places.pop_back();
    for (const std::size_t place : places) {
      if ((predicted_buckets_ += 3 * best.ends.size()) > kMaxPredictedBuckets) return false;
      Boundaries with = best.ends;
      const auto at = std::ranges::lower_bound(with, place) - with.begin();
      const auto try_without = [&](std::ptrdiff_t index) {
        if (index < 0 || index + 1 >= std::ssize(with)) return;
        Boundaries ends = with;
        ends.erase(ends.begin() + index);
        improved = keep_better(best, std::move(ends)) || improved;
      };
      if (with.begin()[at] == place) {
        try_without(at);
        continue;
      }
      with.insert(with.begin() + at, place);
      try_without(at - 1);
      try_without(at + 1);
      improved = keep_better(best, with) || improved;
    }
    return improved;
  }

  const TimeModel& model_;
  const Boundaries searched_;
  bool limited_ = false;  // The search for `optimum_` reached its limit, so that is not proven.
  const Boundaries optimum_;
  const Nanoseconds optimum_ns_;
  const Nanoseconds bucket_ns_;
  std::vector<CostScenario> scenarios_;
  std::size_t predicted_buckets_ = 0;
};

}  // namespace

MergePlan Robust::do_plan(const Task& task) const {
  RobustSearch search(task.model);
  const Boundaries ends = search.run();
  if (task.decisions != nullptr) *task.decisions = explain_by_toggling(task.model, ends);
  MergePlan plan = plan_from_ends(id(), ends, task.model.collective());
  plan.search_limited = search.limited();
  return plan;
}

}  // namespace mergewise
