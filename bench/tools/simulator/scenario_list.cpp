// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/scenario_list.hpp"

#include "bench/loaders/profile_cases.hpp"
#include "bench/tools/simulator/job.hpp"
#include "bench/tools/simulator/ranking_entries.hpp"

#include <algorithm>

namespace mergewise {
namespace {

// All jobs of a ranking need the same entries.
bool has_only_fp32_gradients(const Simulation& simulation) {
  return std::ranges::all_of(simulation.workloads, [](const SimulatedWorkload& workload) {
    return workload.profile.grad_dtype == DType::kFloat32;
  });
}

std::vector<ChoiceConfig> completed_strategies(const Simulation& simulation,
                                               const SimulatedWorkload& workload,
                                               const ChoiceConfig& compressor) {
  const Profile& profile = workload.profile;
  const auto own = simulation.strategies_by_compressor.find(compressor.id);
  const bool has_own = own != simulation.strategies_by_compressor.end();
  std::vector<ChoiceConfig> strategies =
      cases_of(profile, has_own ? own->second : simulation.strategies, {}).strategies;
  if (!simulation.networks.empty()) use_nccl_defaults(strategies);
  if (simulation.ranks_clusters) gather_in_available_type(strategies, workload);
  // The cases of `ddp` and `fsdp` must be the same job as the advice's baseline.
  for (ChoiceConfig& strategy : strategies) {
    if (profile.find_unused_parameters) strategy = with_unused_parameters(strategy);
    if (strategy.id == "fsdp" && !simulation.networks.empty())
      strategy.options = with_framework_defaults(strategy.options, profile, simulation.framework);
  }
  if (!simulation.ranks_clusters) return strategies;
  if (compressor.id == "none" && has_only_fp32_gradients(simulation))
    add_16_bit_reduction(strategies);
  if (profile.accumulation > 1) std::ranges::for_each(strategies, communicate_once);
  return strategies;
}

std::vector<CompressorCases> cases_of_workload(const Simulation& simulation,
                                               const SimulatedWorkload& workload) {
  std::vector<CompressorCases> cases;
  for (const ChoiceConfig& compressor :
       cases_of(workload.profile, {}, simulation.compressors).compressors)
    cases.push_back({compressor, completed_strategies(simulation, workload, compressor)});
  return cases;
}

// `cases` has an entry for each workload.
std::vector<Scenario> scenarios_of(const Simulation& simulation,
                                   const std::vector<std::vector<CompressorCases>>& cases) {
  std::vector<Scenario> scenarios;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const SimulatedWorkload& workload = simulation.workloads[i];
    for (const auto& [compressor, strategies] : cases[i]) {
      if (simulation.networks.empty()) {
        scenarios.push_back(
            {&workload, &compressor, nullptr, workload.profile.ranks.value_or(1), &strategies});
      }
      const std::vector<std::size_t>& own = workload.networks;
      for (std::size_t index = 0; index < simulation.networks.size(); ++index) {
        if (!own.empty() && !std::ranges::contains(own, index)) continue;
        const SimulatedNetwork& network = simulation.networks[index];
        for (const int ranks : simulation.ranks) {
          scenarios.push_back({&workload, &compressor, &network, ranks, &strategies});
        }
      }
    }
  }
  return scenarios;
}

}  // namespace

ScenarioList::ScenarioList(const Simulation& simulation) {
  for (const SimulatedWorkload& workload : simulation.workloads)
    cases_.push_back(cases_of_workload(simulation, workload));
  scenarios_ = scenarios_of(simulation, cases_);
  scale_to_ratios(simulation.ratio_rule);
}

// Points the scenarios that ask for a ratio to workloads that have it.
void ScenarioList::scale_to_ratios(const RatioRule& rule) {
  for (Scenario& scenario : scenarios_) {
    if (!scenario.workload->ratio) continue;
    const auto [job, is_new] =
        scaled_.try_emplace({{scenario.workload, scenario.network, scenario.ranks},
                             rule.of_compressed ? scenario.compressor : nullptr});
    if (is_new) job->second = at_requested_ratio(scenario, rule);
    scenario.workload = &job->second;
  }
}

}  // namespace mergewise
