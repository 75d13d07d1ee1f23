// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/expected_time.hpp"

#include "bench/measure/run/budget.hpp"
#include "bench/stats/stopping.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {

Nanoseconds example_time_on_cpu(const Workload& workload, double flops_per_s) {
  double flops = 0;
  for (const LayerWork& layer : workload.layers)
    flops += layer.forward_flops() + layer.backward_flops();
  return 1e9 * flops / flops_per_s / static_cast<double>(std::max<std::int64_t>(workload.batch, 1));
}

Nanoseconds real_layers_need(const RunConfig& config, const CaseSet& set, Nanoseconds passes_ns,
                             Nanoseconds step_ns) {
  constexpr int kLayerPasses = 10;
  constexpr int kOverlapPlans = 3;
  const int overlap_steps =
      set.ranks > 1 || config.link ? kOverlapPlans * (1 + overlap_rounds(config)) : 0;
  const int steps_alone = std::min(StoppingRule().min_iterations, config.iterations.max);
  return (kLayerPasses + config.accumulation * steps_alone) * passes_ns + overlap_steps * step_ns;
}

Nanoseconds expected_set_time(const RunSettings& settings, const CaseSet& set,
                              Nanoseconds passes_ns) {
  // A search for two buckets takes about this many blocks, with the verification of its candidates.
  constexpr double kSearchBlocks = 100;
  const RunConfig& config = settings.config;
  if (is_skipped(set.job->ratio)) return 0;
  const Nanoseconds step = guess_step(config, set, passes_ns);
  Nanoseconds time = static_cast<double>(set.plan_count() * (1 + config.nccl_sweep.size())) *
                     case_need(config, set, step);
  if (settings.real_compute) time += real_layers_need(config, set, passes_ns, step);
  if (config.search != SearchMode::kReplay) return time;
  for (const ChoiceConfig& choice : set.strategies) {
    // `tuned` times only three candidates.
    const double share = choice.id == "tuned" ? 0.3 : 1;
    if (make_strategy(choice.id)->searches())
      time += share * kSearchBlocks * config.iterations.block * step;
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
