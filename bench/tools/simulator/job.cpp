// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/job.hpp"

#include "bench/core/error.hpp"
#include "bench/loaders/ddp_order.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/profile_cases.hpp"
#include "bench/plan/fsdp_schedule.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/fsdp.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/plan_export/framework_rules.hpp"
#include "bench/tools/simulator/memory_fit.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

// A profile's own options complete those of the user.
std::vector<Options> stated_options(const Simulation& simulation, const Profile& profile,
                                    std::string_view strategy) {
  std::vector<Options> options;
  for (ChoiceConfig& entry : cases_of(profile, simulation.stated.entries, {}).strategies) {
    if (entry.id == strategy) options.push_back(std::move(entry.options));
  }
  return options;
}

// That is the framework's default, unless all entries of `fsdp` name another setting. The first
// then counts. Returns nothing if the cluster lacks the costs of FSDP.
std::optional<FsdpSetting> stated_sharding(const Simulation& simulation, const Job& job) {
  const Profile& profile = job.workload.profile;
  const std::vector<Options> entries = stated_options(simulation, profile, "fsdp");
  std::set<int> meshes;
  for (const Options& options : entries) meshes.insert(shard_ranks_of(options).value_or(job.ranks));
  meshes.erase(job.ranks);
  const TimeModel dense(profile_of(job.scenario(), meshes));
  if (!dense.has_cost(Collective::kAllGather) || !dense.has_cost(Collective::kReduceScatter))
    return std::nullopt;
  const auto sharding_with = [&](const Options& options) {
    return Fsdp()
        .plan(dense, with_framework_defaults(options, profile, simulation.framework))
        .sharding.value();
  };
  const Sharding usual = sharding_with({});
  std::vector<Sharding> named;
  for (const Options& options : entries) {
    const int shard_ranks = shard_ranks_of(options).value_or(job.ranks);
    if (shard_ranks != job.ranks && dense.mesh(shard_ranks) == nullptr) continue;
    const Sharding own = sharding_with(options);
    if (!job.workload.model || size_of(own.param_dtype) == size_of(usual.param_dtype))
      named.push_back(own);
  }
  return FsdpSetting{named.empty() || std::ranges::contains(named, usual) ? usual : named.front(),
                     dense.grad_dtype()};
}

// Who only asks for a framework's tuned value has its default today.
std::vector<ChoiceConfig> entries_of_one_rule(const std::vector<ChoiceConfig>& all) {
  if (all.empty() || std::ranges::count(all, all[0].id, &ChoiceConfig::id) < std::ssize(all))
    return {};
  std::vector<ChoiceConfig> fixed = all;
  std::erase_if(fixed, [](const auto& entry) { return !is_fixed_rule(entry.id, entry.options); });
  if (const FrameworkRule* rule = framework_rule(all[0].id); rule != nullptr && fixed.empty())
    fixed.emplace_back(all[0]).options.erase(rule->tuned);
  return fixed;
}

bool exceeds_gpu_under_ddp(const Scenario& scenario) {
  const KernelDevice* gpu = gpu_of(scenario);
  if (gpu == nullptr) return false;
  PeakMemory memory = ddp_memory(*scenario.workload);
  memory.available = gpu->memory_bytes;
  return memory.exceeds_gpu();
}

}  // namespace

Scenario Job::scenario() const {
  static const ChoiceConfig kNone{"none", {}};
  static const std::vector<ChoiceConfig> kNoStrategies;
  return {&workload, &kNone, network ? &*network : nullptr, ranks, &kNoStrategies};
}

std::string Job::spelling(JobInput input, const std::string& value) const {
  return uses_flags ? fmt::format("`{} {}`", flag_of(input), value)
                    : fmt::format("`{}: {}`", key_of(input), value);
}

StatedSetting stated_setting(const SimulateConfig& config) {
  StatedSetting stated;
  stated.is_measured = config.measured != MeasuredSteps{};
  const std::vector<ChoiceConfig>& all = config.strategies;
  std::ranges::copy_if(all, std::back_inserter(stated.entries), [](const ChoiceConfig& entry) {
    return entry.id == kDdpBaseline || entry.id == "fsdp";
  });
  if (stated.entries.empty()) stated.rules = entries_of_one_rule(all);
  const auto of_ddp = std::ranges::count(all, std::string(kDdpBaseline), &ChoiceConfig::id);
  const bool has_plain_ddp = std::ranges::contains(all, ChoiceConfig{kDdpBaseline, {}});
  if (config.names_parallelism || config.parallelism == DataParallelism::kFsdp) {
    stated.parallelism = config.parallelism;
  } else if (implied_parallelism(all) == DataParallelism::kFsdp) {
    stated.parallelism = DataParallelism::kFsdp;
  } else if (of_ddp > 0 && (of_ddp == std::ssize(all) || !has_plain_ddp)) {
    stated.parallelism = DataParallelism::kDdp;
  }
  return stated;
}

Options with_framework_defaults(Options fsdp, const Profile& profile,
                                std::optional<Framework> framework) {
  if (!framework || !rules_of(*framework).shards_with_accelerate) return fsdp;
  if (!fsdp.contains("sync") && profile.accumulation > 1) fsdp.set("sync", std::string("last"));
  if (fsdp.contains("reduce_dtype") && !fsdp.is_word("reduce_dtype", "auto")) return fsdp;
  const bool names_type = fsdp.contains("param_dtype") && !fsdp.is_word("param_dtype", "auto");
  fsdp.set("reduce_dtype", names_type ? to_string(fsdp.values().at("param_dtype"))
                                      : name_of(profile.param_dtype.value_or(profile.grad_dtype)));
  return fsdp;
}

std::vector<ChoiceConfig> stated_rules(const Simulation& simulation, const Scenario& scenario) {
  std::vector<ChoiceConfig> rules =
      cases_of(scenario.workload->profile, simulation.stated.rules, {}).strategies;
  if (scenario.network != nullptr) use_nccl_defaults(rules);
  for (ChoiceConfig& rule : rules) {
    const Options complete = resolve(make_strategy(rule.id)->options(), rule.options);
    for (const auto& [name, value] : std::map(rule.options.values()))
      rule.options.set(name, complete.values().at(name));
  }
  return rules;
}

Training training_of(const Simulation& simulation, const Scenario& scenario) {
  const Profile& profile = scenario.workload->profile;
  Training training{.named_framework = simulation.framework,
                    .ranks = scenario.ranks,
                    .micro_batches = profile.accumulation,
                    .has_loss_scale = profile.param_dtype == DType::kFloat16};
  std::vector<Options> options;
  bool names_find_unused = false;
  for (const Options& stated : stated_options(simulation, profile, kDdpBaseline)) {
    options.push_back(Ddp().recorded(stated));
    names_find_unused = names_find_unused || stated.contains(kFindUnused);
  }
  training.has_unsure_compute = !simulation.fit.measured.compute_ms;
  const FrameworkRules& rules = training.rules();
  training.current =
      current_setting(options, rules, simulation.uses_flags || simulation.stated.is_measured);
  training.current.checkpointing = profile.checkpointing;
  // Without that option, DDP would stop such a model in its second step.
  training.has_unused_parameters = profile.find_unused_parameters;
  if (!names_find_unused)
    training.current.find_unused = rules.finds_unused || profile.find_unused_parameters;
  if (!simulation.stated.rules.empty()) {
    training.current.rule = stated_rules(simulation, scenario).front();
    training.keeps_rule = framework_rule(training.current.rule->id) != nullptr &&
                          simulation.stated.parallelism != DataParallelism::kFsdp;
    if (training.keeps_rule) training.current.find_unused = false;
  }
  if (!rules.takes_any_caps && training.current.caps.size() > 1) {
    throw InputError(
        fmt::format("--framework: {} takes a single cap, but your setting of `ddp` has a list: "
                    "give it as bucket_cap_mb",
                    rules.name));
  }
  return training;
}

Job resolve_job(const Simulation& simulation, const Scenario& scenario) {
  const Training training = training_of(simulation, scenario);
  Job job{.workload = *scenario.workload,
          .network = {},
          .ranks = scenario.ranks,
          .fields = fields_of(scenario),
          .uses_flags = simulation.uses_flags,
          .measured = {},
          .training = training,
          .present = training.current};
  if (scenario.network == nullptr) return job;
  job.network = *scenario.network;
  if (job.workload.is_measured && job.network->is_measured && job.ranks == simulation.ranks.front())
    job.measured = simulation.fit.measured;
  job.training.is_running = job.measured.step_ms.has_value();
  const std::optional<DataParallelism> stated = simulation.stated.parallelism;
  const bool runs_rule = training.keeps_rule || (training.current.rule && job.training.is_running);
  const bool shards =
      stated ? *stated == DataParallelism::kFsdp : !runs_rule && exceeds_gpu_under_ddp(scenario);
  if (const auto sharded = shards ? stated_sharding(simulation, job) : std::nullopt) {
    job.present = *sharded;
    job.training.shards = true;
    job.training.current.rule.reset();
    job.training.assumes_sharding = !stated && !job.training.is_running;
    job.training.current.checkpointing = sharded->sharding.checkpointing;
  }
  return job;
}

Timeline step_of(Scenario scenario, const Setting& setting, const ChoiceConfig& compressor) {
  const auto* fsdp = std::get_if<FsdpSetting>(&setting);
  scenario.compressor = &compressor;
  if (fsdp != nullptr) {
    const Sharding& sharding = fsdp->sharding;
    const TimeModel model(profile_of(
        scenario, sharding.replicas > 1 ? std::set{sharding.shard_ranks} : std::set<int>{}));
    return predict_fsdp(model, fsdp_plan(model, sharding), false).timeline;
  }
  const auto& ddp = std::get<DdpSetting>(setting);
  Profile profile = in_ddp_order(profile_of(scenario), ddp.find_unused && !ddp.rule);
  profile.checkpointing = ddp.checkpointing;
  const TimeModel model(profile);
  return predict(model, plan_of(model, ddp));
}

int update_shards(const Scenario& scenario, const Setting& setting) {
  if (const auto* fsdp = std::get_if<FsdpSetting>(&setting)) return fsdp->sharding.shard_ranks;
  const auto& ddp = std::get<DdpSetting>(setting);
  return ddp.rule && plan_of(TimeModel(profile_of(scenario)), ddp).sharded_update ? scenario.ranks
                                                                                  : 1;
}

nlohmann::json to_json(const Job& job) {
  const SimulatedWorkload& workload = job.workload;
  nlohmann::json assumed = nlohmann::json::array();
  for (const auto& [input, field] : job.fields) {
    if (field.origin == Origin::kAssumed) assumed.push_back(key_of(input));
  }
  return {{"model", workload.profile.name},
          {"batch", workload.batch},
          {"sequence_length", workload.sequence_length},
          {"arithmetic", workload.arithmetic},
          {"accumulation", workload.profile.accumulation},
          {"checkpointing", job.training.current.checkpointing},
          {"accelerator", workload.accelerator},
          {"cluster", job.network ? job.network->cluster.name : ""},
          {"ranks", job.ranks},
          {"parallelism", job.training.shards ? "fsdp" : "ddp"},
          {"present", setting_name(job.present, job.training)},
          {"measured", to_json(job.measured)},
          {"assumed", assumed}};
}

}  // namespace mergewise
