// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/case_set.hpp"

#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/simulated_compressor.hpp"
#include "bench/result/case_labels.hpp"

#include <fmt/format.h>

namespace mergewise {

SetKey CaseSet::key() const { return {key_of(*job, ranks), label_of(compressor)}; }

std::size_t CaseSet::plan_count() const {
  return strategies.size() + stored_plans.size() + commands.size();
}

std::vector<CaseSet> CaseSet::single_cases() const {
  CaseSet empty{job, ranks, compressor, spec, simulated_cost};
  empty.streams = streams;
  std::vector<CaseSet> sets;
  for (const ChoiceConfig& strategy : strategies) sets.emplace_back(empty).strategies = {strategy};
  for (const ReadyPlan& plan : stored_plans) sets.emplace_back(empty).stored_plans = {plan};
  for (const StrategyCommand& command : commands) sets.emplace_back(empty).commands = {command};
  return sets;
}

std::string CaseSet::title() const {
  return job->workload.name + (compressor.id == "none" ? "" : " with " + label_of(compressor)) +
         requested_ratio_text(job->ratio);
}

std::string CaseSet::title_with_ranks() const { return title() + ", " + counted(ranks, "rank"); }

CaseSet set_of(const RunConfig& config, const LoadedWorkload& job, int ranks,
               const ChoiceConfig& compressor) {
  CaseSet set{&job, ranks, compressor,
              compressor_spec(compressor.id, compressor.options, config.seed),
              simulated_compressor_cost(config, job, ranks, compressor)};
  if (job.stored.empty()) set.strategies = strategies_of(config, job, compressor);
  if (const StoredSet* const stored = set.stored()) set.stored_plans = stored->plans;
  set.commands = job.commands;
  set.streams = StreamChoice(config);
  return set;
}

std::vector<CaseSet> list_sets(const RunSettings& settings, const std::set<SetKey>& finished) {
  const RunConfig& config = settings.config;
  std::vector<CaseSet> sets;
  for (const int ranks : config.ranks) {
    for (const LoadedWorkload& job : settings.workloads) {
      for (const ChoiceConfig& compressor : compressors_of(config, job)) {
        const bool is_finished = finished.contains({key_of(job, ranks), label_of(compressor)});
        if (job.measures(ranks, compressor) && !is_finished)
          sets.push_back(set_of(config, job, ranks, compressor));
      }
    }
  }
  return sets;
}

std::set<SetKey> sets_of(const std::vector<CaseRecord>& records) {
  std::set<SetKey> keys;
  for (const CaseRecord& record : records) keys.insert(set_key_of(record));
  return keys;
}

std::string range_of(const RunConfig& config, const CaseSet& set) {
  return fmt::format("{}, batch {}{}{}", set.job->workload.name, set.job->workload.batch,
                     requested_ratio_text(set.job->ratio),
                     config.ranks.size() > 1 ? ", " + counted(set.ranks, "rank") : "");
}

}  // namespace mergewise
