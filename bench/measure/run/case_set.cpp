// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/case_set.hpp"

#include "bench/core/digest.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/simulated_compressor.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/verdict/baseline.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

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

std::string CaseSet::title_with_ranks() const { return title() + ", " + ranks_title(); }

std::string CaseSet::ranks_title() const {
  return counted(ranks, "rank") + (job->network ? " on " + job->network->title() : "");
}

std::string CaseSet::refusal(Collective collective) const {
  if (!job->network || cost_of(*named_costs(), collective)) return "";
  return fmt::format("cluster '{}' has no cost of {} on {}", job->network->cluster,
                     name_of(collective), counted(ranks, "rank"));
}

std::string CaseSet::refusal() const {
  if (!job->network) return "";
  if (spec.bits == 0)
    return refusal(WireFormat(spec, size_of(job->workload.grad_dtype)).collective());
  if (spec.topology == "hierarchical")
    return "a named network has no hierarchical exchange: give the option `topology: flat`";
  const std::string of_first_round = refusal(Collective::kAllToAll);
  return of_first_round.empty() ? refusal(Collective::kAllGather) : of_first_round;
}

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

RunConfig::Link named_link(const CaseSet& set) {
  const JobNetwork& network = set.job->network.value();
  const auto& all_reduce = set.named_costs()->all_reduce;
  if (!all_reduce) return {.gbps = network.gbps};
  constexpr Bytes kLarge = Bytes{1} << 28;
  const CostModel& time = all_reduce->planning();
  const double bus_gbps =
      8 * bus_factor(Collective::kAllReduce, set.ranks) * kLarge / std::max(time(kLarge), 1.0);
  const bool has_own_rate = network.gbps > 0 && set.ranks > network.gpus_per_node;
  return {.a_us = time(1) / 1e3, .gbps = has_own_rate ? network.gbps : bus_gbps};
}

namespace {

// The efficiency of every case is against the uncompressed step of one rank.
bool lacks_base_of_efficiency(const RunConfig& config, const LoadedWorkload& job) {
  const bool scales = config.ranks.size() > 1 && !job.ratio && job.stored.empty();
  return scales && std::ranges::count(compressors_of(config, job), "none", &ChoiceConfig::id) == 0;
}

std::vector<CaseSet> sets_of_job(const RunConfig& config, const LoadedWorkload& job, int ranks) {
  std::vector<CaseSet> sets;
  if (config.networks && job.network.has_value() != (ranks > 1)) return sets;
  if (ranks == 1 && lacks_base_of_efficiency(config, job)) {
    CaseSet& base = sets.emplace_back(set_of(config, job, 1, {"none", {}}));
    base.strategies = {{kDdpBaseline, {}}};
    base.commands.clear();
  }
  for (const ChoiceConfig& compressor : compressors_of(config, job)) {
    if (job.measures(ranks, compressor)) sets.push_back(set_of(config, job, ranks, compressor));
  }
  return sets;
}

}  // namespace

std::vector<CaseSet> list_sets(const RunSettings& settings, const std::set<SetKey>& finished) {
  std::vector<CaseSet> sets;
  for (const int ranks : settings.config.job_ranks()) {
    for (const LoadedWorkload& job : settings.workloads)
      std::ranges::move(sets_of_job(settings.config, job, ranks), std::back_inserter(sets));
  }
  std::erase_if(sets, [&](const CaseSet& set) { return finished.contains(set.key()); });
  return sets;
}

std::string digest_of_networks(std::span<const LoadedWorkload> workloads) {
  std::string text;
  for (const LoadedWorkload& job : workloads) {
    if (!job.network) continue;
    for (const auto& [ranks, costs] : job.network->costs) {
      Profile profile;
      set_costs(profile, ranks, costs);
      text += to_json(profile).dump();
    }
  }
  return text.empty() ? "" : fmt::format("{:08x}", digest_of(text));
}

std::set<SetKey> sets_of(const std::vector<CaseRecord>& records) {
  std::set<SetKey> keys;
  for (const CaseRecord& record : records) keys.insert(set_key_of(record));
  return keys;
}

std::string range_of(const RunConfig& config, const CaseSet& set) {
  return fmt::format("{}, batch {}{}{}", set.job->workload.name, set.job->workload.batch,
                     requested_ratio_text(set.job->ratio),
                     config.ranks.size() > 1 || set.job->network ? ", " + set.ranks_title() : "");
}

}  // namespace mergewise
