// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/expected_time.hpp"

#include "bench/measure/run/budget.hpp"
#include "bench/runtime/timing/search_evaluator.hpp"
#include "bench/runtime/timing/timed_case.hpp"
#include "bench/stats/stopping.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

// Returns a step without the passes before its last backward pass, which takes two thirds of both.
Nanoseconds last_backward_time(const RunConfig& config, Nanoseconds passes_ns,
                               Nanoseconds step_ns) {
  return step_ns - (config.accumulation - 2.0 / 3) * passes_ns;
}

}  // namespace

Nanoseconds example_time_on_cpu(const Workload& workload, double flops_per_s) {
  double flops = 0;
  for (const LayerWork& layer : workload.layers)
    flops += layer.forward_flops() + layer.backward_flops();
  return 1e9 * flops / flops_per_s / static_cast<double>(std::max<std::int64_t>(workload.batch, 1));
}

Nanoseconds real_layers_need(const RunConfig& config, const CaseSet& set, Nanoseconds passes_ns,
                             Nanoseconds step_ns) {
  constexpr int kOverlapPlans = 3;
  const bool is_long = passes_ns >= kLongStep;
  const OverlapRounds rounds = overlap_rounds(config);
  const int overlap_steps =
      kOverlapPlans * (is_long ? rounds.of_long_steps : 1 + rounds.of_short_steps);
  const bool communicates = set.ranks() > 1;
  const int steps_alone = 1 + std::min(StoppingRule().min_iterations, config.iterations.max);
  return ((is_long ? 3 : 6) + config.accumulation * steps_alone) * passes_ns +
         (communicates ? overlap_steps * last_backward_time(config, passes_ns, step_ns) : 0);
}

Nanoseconds expected_set_time(const RunSettings& settings, const CaseSet& set,
                              Nanoseconds passes_ns) {
  const RunConfig& config = settings.config;
  if (is_skipped(set.job->ratio)) return 0;
  const Nanoseconds step = guess_step(config, set, passes_ns);
  Nanoseconds time = static_cast<double>(set.plan_count() * (1 + config.nccl_sweep.size())) *
                     case_need(config, step);
  if (settings.real_compute) time += real_layers_need(config, set, passes_ns, step);
  if (config.search != SearchMode::kReplay) return time;
  const Nanoseconds candidate = last_backward_time(config, passes_ns, step);
  for (const ChoiceConfig& choice : set.strategies) {
    if (!make_strategy(choice.id)->times_candidates(choice.options)) continue;
    // A search for two buckets times about 14 candidates.
    const std::vector candidates(choice.id == "tuned" ? 3 : 14, candidate);
    time += search_time(candidate, candidates, config.iterations.block);
  }
  return time;
}

std::string expected_time_text(const RunConfig& config, Nanoseconds time_ns) {
  constexpr Nanoseconds kWorthALine = 20e9;
  if (time_ns < kWorthALine) return "";
  const std::string time = time_ns < 100e9
                               ? fmt::format("{:.0f} seconds", 10 * std::round(time_ns / 10e9))
                               : fmt::format("{:.0f} minutes", time_ns / 60e9);
  const bool may_take_more_samples = config.iterations.max > StoppingRule().min_iterations;
  return fmt::format("The run needs about {} from here{}.", time,
                     may_take_more_samples ? ", or longer if its steps vary" : "");
}

}  // namespace mergewise
