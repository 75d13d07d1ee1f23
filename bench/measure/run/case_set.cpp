// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/case_set.hpp"

#include "bench/core/digest.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/simulated_compressor.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/verdict/baseline.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {

const StoredSet* CaseSet::stored() const {
  const auto found = job->stored.find({ranks(), shape.network(), label_of(compressor)});
  return found == job->stored.end() ? nullptr : &found->second;
}

std::optional<RunConfig::Link> CaseSet::held_link() const {
  if (!shape.held) return std::nullopt;
  return with_waits(shape.held->link, waits().value_or(LinkWaits{}));
}

SetKey CaseSet::key() const {
  JobKey key = key_of(*job, ranks());
  const NetworkName network = shape.network();
  key.cluster = network.cluster;
  key.gbps = network.gbps;
  key.latency_us = network.latency_us;
  return {key, label_of(compressor)};
}

std::size_t CaseSet::plan_count() const {
  return strategies.size() + stored_plans.size() + commands.size();
}

std::vector<CaseSet> CaseSet::single_cases() const {
  CaseSet empty{job, shape, compressor, spec, simulated_cost};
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
  return counted(ranks(), "rank") +
         (shape.has_named_network() ? " on " + shape.network().title() : "");
}

std::string CaseSet::refusal(Collective collective) const {
  if (!shape.has_named_network() || cost_of(shape.held.value().costs, collective)) return "";
  return fmt::format("cluster '{}' has no cost of {} on {}", shape.network().cluster,
                     name_of(collective), counted(ranks(), "rank"));
}

std::string CaseSet::refusal() const {
  if (!shape.has_named_network()) return "";
  if (spec.bits == 0)
    return refusal(WireFormat(spec, size_of(job->workload.grad_dtype)).collective());
  if (spec.topology == "hierarchical")
    return "a named network has no hierarchical exchange: give the option `topology: flat`";
  const std::string of_first_round = refusal(Collective::kAllToAll);
  return of_first_round.empty() ? refusal(Collective::kAllGather) : of_first_round;
}

CaseSet set_of(const RunConfig& config, const LoadedWorkload& job, const JobShape& shape,
               const ChoiceConfig& compressor) {
  CaseSet set{&job, shape, compressor,
              compressor_spec(compressor.id, compressor.options, config.seed)};
  set.simulated_cost =
      simulated_compressor_cost(config, job, shape.ranks, compressor, set.stored());
  if (job.stored.empty()) set.strategies = strategies_of(config, job, compressor);
  if (const StoredSet* const stored = set.stored()) set.stored_plans = stored->plans;
  std::ranges::copy_if(
      job.commands, std::back_inserter(set.commands),
      [&](const StrategyCommand& command) { return command.runs_with(compressor.id); });
  set.streams = StreamChoice(config);
  return set;
}

namespace {

// The efficiency of every case is against the uncompressed step of one rank.
bool lacks_base_of_efficiency(const RunConfig& config, const LoadedWorkload& job) {
  const bool scales = config.ranks.size() > 1 && !job.ratio && job.stored.empty();
  return scales && !std::ranges::contains(compressors_of(config, job), "none", &ChoiceConfig::id);
}

std::vector<CaseSet> sets_of_job(const RunConfig& config, const LoadedWorkload& job,
                                 const JobShape& shape) {
  std::vector<CaseSet> sets;
  if (shape.ranks == 1 && lacks_base_of_efficiency(config, job)) {
    CaseSet& base = sets.emplace_back(set_of(config, job, shape, {"none", {}}));
    base.strategies = {{kDdpBaseline, {}}};
    base.commands.clear();
  }
  for (const ChoiceConfig& compressor : compressors_of(config, job)) {
    CaseSet set = set_of(config, job, shape, compressor);
    if (job.stored.empty() || set.stored() != nullptr) sets.push_back(std::move(set));
  }
  return sets;
}

}  // namespace

std::vector<CaseSet> list_sets(const RunSettings& settings, const std::set<SetKey>& finished) {
  std::vector<CaseSet> sets;
  for (const int ranks : settings.config.ranks) {
    for (const LoadedWorkload& job : settings.workloads) {
      for (const JobShape& shape : settings.shapes) {
        if (shape.ranks == ranks) sets.append_range(sets_of_job(settings.config, job, shape));
      }
    }
  }
  std::erase_if(sets, [&](const CaseSet& set) { return finished.contains(set.key()); });
  return sets;
}

std::string digest_of_networks(std::span<const NamedNetwork> networks, std::size_t workloads) {
  std::string of_job;
  for (const NamedNetwork& network : networks) {
    for (const auto& [ranks, costs] : network.costs) {
      Profile profile;
      set_costs(profile, ranks, costs);
      of_job += to_json(profile).dump();
    }
  }
  // Results store the digest, in which the costs stand once for each workload.
  std::string text;
  for (std::size_t i = 0; i < workloads; ++i) text += of_job;
  return text.empty() ? "" : fmt::format("{:08x}", digest_of(text));
}

std::set<SetKey> sets_of(const std::vector<CaseRecord>& records) {
  std::set<SetKey> keys;
  for (const CaseRecord& record : records) keys.insert(set_key_of(record));
  return keys;
}

std::string range_of(const RunConfig& config, const CaseSet& set) {
  return fmt::format(
      "{}, batch {}{}{}", set.job->workload.name, set.job->workload.batch,
      requested_ratio_text(set.job->ratio),
      config.ranks.size() > 1 || set.shape.has_named_network() ? ", " + set.ranks_title() : "");
}

}  // namespace mergewise
