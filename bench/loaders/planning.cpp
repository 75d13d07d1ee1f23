// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/planning.hpp"

#include "bench/core/error.hpp"
#include "bench/plan/bound.hpp"
#include "bench/strategies/deepspeed.hpp"
#include "bench/strategies/registry.hpp"

#include <algorithm>
#include <variant>

namespace mergewise {

constexpr std::size_t kMaxTensorsQuadratic = 5000;

std::optional<double> PlannedCase::gap() const {
  if (!optimal_ns || *optimal_ns <= 0) return std::nullopt;
  return timeline.iteration_ns / *optimal_ns - 1;
}

Nanoseconds iteration_by(const std::string& strategy, const TimeModel& model) {
  return predict_iteration(model, make_strategy(strategy)->plan(model, {}));
}

std::optional<std::vector<std::size_t>> optimal_ends(const TimeModel& model) {
  const bool linear = model.dense_line() != nullptr && model.only_transfers();
  if (!linear && model.tensor_count() > kMaxTensorsQuadratic) return std::nullopt;
  try {
    return make_strategy("optimal")->plan(model, {}).ends();
  } catch (const UnsupportedError&) {
    return std::nullopt;
  }
}

std::optional<Nanoseconds> optimal_iteration(const TimeModel& model) {
  const auto ends = optimal_ends(model);
  return ends ? std::optional(predict_iteration(model, *ends)) : std::nullopt;
}

Optima::Optima(const TimeModel& model) : model_(model), bound_(iteration_bound(model)) {}

std::optional<Nanoseconds> Optima::of(const Options& complete) {
  const bool layers =
      complete.is_word("unit", "layer") && model_.layer_ends().size() < model_.tensor_count();
  Known& known = layers ? of_layers_ : of_tensors_;
  if (known) return *known;
  if (layers) {
    known = optimal_iteration(model_of_units(model_, complete));
  } else if (auto ends = optimal_ends(model_)) {
    ends_ = std::move(*ends);
    known = predict_iteration(model_, ends_);
  } else {
    known.emplace();
  }
  return *known;
}

PlannedCase evaluate_plan(MergePlan plan, Options complete, const TimeModel& model,
                          Optima& optima) {
  Timeline timeline = predict(model, plan);
  std::optional<Nanoseconds> optimal = optima.of(complete);
  // The search for the optimum is exact only if all collectives have the same costs. A plan can
  // beat it narrowly if it gains by sending several buckets after the last layer, and is then the
  // best that is known.
  const bool may_beat_search = (model.bucket_queueing() > 0 || model.has_idle_costs()) &&
                               !is_before_forward(plan.groups.back());
  if (optimal && may_beat_search) optimal = std::min(*optimal, timeline.iteration_ns);
  complete.erase("groups");  // The plan itself now holds the buckets of a plan file.
  return {std::move(plan), std::move(complete), std::move(timeline), optimal, optima.bound()};
}

PlannedCase plan_case(const std::string& strategy, const Options& options, const TimeModel& model,
                      Optima& optima) {
  const auto planner = make_strategy(strategy);
  return evaluate_plan(planner->plan(model, options), planner->recorded(options), model, optima);
}

PlannedCase plan_case_for_export(const std::string& strategy, const Options& options,
                                 const TimeModel& model, Optima& optima) {
  const auto planner = make_strategy(strategy);
  return evaluate_plan(without_zero_waits(planner->plan(model, options)),
                       planner->recorded(options), model, optima);
}

Profile as_replayed(Profile profile) {
  if (profile.param_dtype) profile.param_dtype = profile.grad_dtype;
  return profile;
}

bool suits_training(const MergePlan& plan, bool compressed) {
  if (!compressed) return is_plain(plan);
  const auto when_ready = [](const Group& bucket) {
    return std::holds_alternative<WhenReady>(bucket.release);
  };
  return !plan.chunking && std::ranges::all_of(plan.groups, when_ready);
}

}  // namespace mergewise
