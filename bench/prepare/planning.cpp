// SPDX-License-Identifier: Apache-2.0
#include "bench/prepare/planning.hpp"

#include "bench/core/error.hpp"
#include "bench/strategies/registry.hpp"

namespace mergewise {

constexpr std::size_t kMostTensorsQuadratic = 5000;

std::optional<double> PlannedCase::gap() const {
  if (!optimal_ns || *optimal_ns <= 0) return std::nullopt;
  return timeline.iteration_ns / *optimal_ns - 1;
}

Nanoseconds iteration_by(const std::string& strategy, const TimeModel& model) {
  return predict_iteration(model, make_strategy(strategy)->plan(model, {}));
}

std::optional<Nanoseconds> optimal_iteration(const TimeModel& model) {
  const bool linear = model.dense_line() != nullptr && model.only_transfers();
  if (!linear && model.tensor_count() > kMostTensorsQuadratic) return std::nullopt;
  try {
    return iteration_by("optimal", model);
  } catch (const UnsupportedError&) {
    return std::nullopt;
  }
}

std::optional<Nanoseconds> Optima::of(const Options& complete) {
  const bool layers =
      complete.is_word("unit", "layer") && model_.layer_ends().size() < model_.tensor_count();
  Known& known = layers ? of_layers_ : of_tensors_;
  if (!known) known = optimal_iteration(layers ? model_of_units(model_, complete) : model_);
  return *known;
}

PlannedCase judge(MergePlan plan, Options complete, const TimeModel& model, Optima& optima) {
  Timeline timeline = predict(model, plan);
  const std::optional<Nanoseconds> optimal = optima.of(complete);
  complete.erase("groups");  // Those of a given plan are now the plan's own.
  return {std::move(plan), std::move(complete), std::move(timeline), optimal};
}

PlannedCase plan_case(const std::string& strategy, const Options& options, const TimeModel& model,
                      Optima& optima) {
  const auto planner = make_strategy(strategy);
  return judge(planner->plan(model, options), planner->recorded(options), model, optima);
}

}  // namespace mergewise
