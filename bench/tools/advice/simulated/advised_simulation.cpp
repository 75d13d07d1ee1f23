// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/simulated/advised_simulation.hpp"

#include "bench/core/error.hpp"
#include "bench/tools/advice/simulated/simulated_advice.hpp"
#include "bench/tools/simulator/in_parallel.hpp"
#include "bench/tools/simulator/job_fields.hpp"
#include "bench/tools/simulator/scenario_list.hpp"
#include "bench/verdict/scaling_tables.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

namespace mergewise {
namespace {

std::vector<Candidate> candidates_in(const PlannedScenario& planned, const Simulation& simulation) {
  std::vector<const CaseRecord*> records;
  for (const CaseRecord& record : planned.records) records.push_back(&record);
  std::vector<Candidate> candidates =
      candidates_of(simulation, *planned.scenario, *planned.model, known_plans(records));
  if (planned.is_compact) {
    for (Candidate& candidate : candidates) candidate.ends = std::vector<std::size_t>();
  }
  return candidates;
}

// Joins the scenarios that differ only in their compressor. `candidates` has those of each.
std::vector<SimulatedSetting> settings_of(const Simulation& simulation,
                                          const std::vector<Scenario>& scenarios,
                                          std::vector<std::vector<Candidate>> candidates) {
  std::vector<SimulatedSetting> settings;
  std::map<JobInputs, std::size_t> known;
  std::size_t next_case = 0;
  for (std::size_t i = 0; i < scenarios.size(); ++i) {
    const Scenario& scenario = scenarios[i];
    const auto [entry, is_new] =
        known.try_emplace({scenario.workload, scenario.network, scenario.ranks}, settings.size());
    SimulatedSetting& setting = is_new ? settings.emplace_back() : settings[entry->second];
    setting.scenarios.push_back(scenario);
    for (std::size_t k = 0; k < scenario.strategies->size() + simulation.commands.size(); ++k)
      setting.cases.push_back(next_case++);
    std::ranges::move(candidates[i], std::back_inserter(setting.candidates));
    candidates[i] = std::vector<Candidate>();
  }
  return settings;
}

// "It does not fit" would blame the model for a batch that the user never chose.
void require_default_batches_to_fit(const std::vector<const SimulatedWorkload*>& workloads,
                                    const std::vector<std::optional<SettingAdvice>>& advice) {
  std::set<std::string> fitting;
  for (std::size_t i = 0; i < advice.size(); ++i) {
    if (!advice[i] || advice[i]->outcome != AdviceOutcome::kTooLarge)
      fitting.insert(workloads[i]->profile.name);
  }
  for (const SimulatedWorkload* workload : workloads) {
    const bool could_be_smaller = workload->has_default_batch && workload->batch > 1;
    if (!could_be_smaller || fitting.contains(workload->profile.name)) continue;
    throw InputError(
        fmt::format("'{}' fits into the GPU's memory under no setting at the default batch of {}: "
                    "give yours with --batch",
                    workload->profile.name, workload->batch));
  }
}

nlohmann::json advice_of(const Simulation& simulation, std::vector<SimulatedSetting> settings,
                         const Result& result, int threads) {
  std::vector<std::optional<SettingAdvice>> found(settings.size());
  std::vector<const SimulatedWorkload*> workloads;
  workloads.reserve(settings.size());
  for (const SimulatedSetting& setting : settings)
    workloads.push_back(setting.scenarios.front().workload);
  in_parallel(settings.size(), threads, [&](std::size_t i) {
    found[i] = simulated_advice(simulation, std::move(settings[i]), result,
                                found.size() <= kMaxDetailedSettings);
  });
  require_default_batches_to_fit(workloads, found);
  std::vector<SettingAdvice> advice;
  for (auto& job_advice : found) {
    if (job_advice) advice.push_back(std::move(*job_advice));
  }
  nlohmann::json document = advice_json(advice);
  document["request"] = {{"flags", nullptr}, {"tries_compressors", simulation.tries_compressors}};
  if (simulation.uses_flags)
    document["request"]["flags"] = flag_names(simulation.workloads.front().given);
  return document;
}

// Its networks are those of an experiment, on which nobody is about to train.
bool is_scaling_study(const Result& result) {
  return has_scaling_tables(result.cases, result.verdict) &&
         std::ranges::any_of(result.cases, is_on_named_network);
}

}  // namespace

Result simulate_and_advise(const Simulation& simulation, int threads) {
  const ScenarioList list(simulation);
  const std::vector<Scenario>& scenarios = list.scenarios();
  std::vector<std::vector<Candidate>> candidates(scenarios.size());
  Result result = simulate(simulation, list, threads, [&](const PlannedScenario& planned) {
    const auto index = static_cast<std::size_t>(planned.scenario - scenarios.data());
    candidates[index] = candidates_in(planned, simulation);
  });
  if (!simulation.framework && is_scaling_study(result)) {
    *result.advice = advice_json({});
    (*result.advice)["headline"] = "A scaling study has no advice.";
    return result;
  }
  *result.advice = advice_of(simulation, settings_of(simulation, scenarios, std::move(candidates)),
                             result, threads);
  return result;
}

}  // namespace mergewise
