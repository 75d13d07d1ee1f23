// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/simulation.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/ddp_order.hpp"
#include "bench/loaders/plan_file.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/plan/messages.hpp"
#include "bench/plan/unmeasured.hpp"
#include "bench/result/environment.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/given_plan.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/simulator/in_parallel.hpp"
#include "bench/tools/simulator/job.hpp"
#include "bench/tools/simulator/memory_fit.hpp"
#include "bench/tools/simulator/ranking_entries.hpp"
#include "bench/tools/simulator/ranking_steps.hpp"
#include "bench/tools/simulator/scenario_list.hpp"
#include "bench/tools/simulator/sent_bytes.hpp"
#include "bench/tools/simulator/sharded_case.hpp"
#include "bench/tools/simulator/sharding/mesh_costs.hpp"
#include "bench/verdict/decide.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <mutex>

namespace mergewise {
namespace {

std::string workload_key(const SimulatedWorkload& workload) {
  std::string key = fmt::format("{}/batch {}", workload.profile.name, workload.batch);
  if (const auto& fit = workload.ratio)
    key += fmt::format("/ratio {}/times {}", fit->requested, fit->time_scale);
  return workload.accelerator.empty() ? key : key + "/" + workload.accelerator;
}

std::string bandwidth_text(const SimulatedNetwork& network) {
  return network.gbps > 0 ? fmt::format(" {} Gbit/s", network.gbps) : std::string();
}

std::string scenario_key(const Scenario& scenario) {
  std::string key = workload_key(*scenario.workload);
  if (scenario.network != nullptr) {
    key += fmt::format("/{}{}", scenario.network->cluster.name, bandwidth_text(*scenario.network));
  }
  if (const auto& link = scenario.workload->link; link && link->name.cluster != kLinkOfARun)
    key += "/" + link->name.title();
  return fmt::format("{}/{} ranks/{}", key, scenario.ranks, label_of(*scenario.compressor));
}

// A profile does not say where its ranks run. Its own `rounds` may therefore be those of either
// topology, and the result then names none.
std::string topology_of(const Scenario& scenario, const Profile& profile) {
  const CompressorSpec compressor = compressor_of(profile);
  if (compressor.bits == 0) return "";
  if (!profile.compressors.at(compressor.id).rounds) return "flat";
  return scenario.network != nullptr ? "hierarchical" : "";
}

std::optional<Nanoseconds> compression_time(const MergePlan& plan, const Profile& profile,
                                            const TimeModel& model) {
  if (model.wire().dense()) return std::nullopt;
  const CompressorCost& cost = profile.compressors.at(profile.compressor);
  Nanoseconds time = 0;
  for (const Group& group : plan.groups) {
    const Bytes bytes = model.bytes(group.begin, group.end);
    time += cost.compress(bytes) + cost.decompress(bytes);
  }
  return time;
}

Profile without_collectives(Profile profile) {
  profile.ranks.reset();
  profile.all_reduce.reset();
  profile.all_gather.reset();
  profile.reduce_scatter.reset();
  profile.all_to_all.reset();
  return profile;
}

// The strategy `optimal` is skipped if the search for the optimum has already given up.
void require_optimum(const TimeModel& model, std::optional<Nanoseconds> optimal) {
  if (optimal) return;
  model.require_transfer_cost("strategy 'optimal'");
  throw UnsupportedError(
      "the exact optimum is not known here: more than 5,000 tensors, or the search reached its "
      "limit");
}

// Reports a missing cost in terms of the cluster's description, if that is where it is missing.
void require_published(const CaseRecord& record, const Scenario& scenario, const TimeModel& model) {
  if (scenario.network == nullptr || !scenario.network->cluster.published()) return;
  for (const Collective collective :
       make_strategy(record.choice.strategy)->collectives(model, record.choice.options)) {
    if (model.has_cost(collective)) continue;
    const std::string user = model.wire().spec().bits != 0
                                 ? fmt::format("compressor '{}'", model.wire().compressor())
                                 : fmt::format("strategy '{}'", record.choice.strategy);
    throw ObstacleError(
        {.problem = fmt::format(
             "cluster '{}' has no published cost of '{}' between {} GPUs, which {} needs",
             scenario.network->cluster.name, name_of(collective), scenario.ranks, user),
         .fix = fmt::format("add `{}: [{{ranks: {}, a_us: .., b_ns_per_byte: ..}}]` to its "
                            "description, or choose another cluster, strategy or compressor",
                            name_of(collective), scenario.ranks)});
  }
}

// Returns whether a rank sends more bytes than in an all-reduce of the uncompressed gradients.
bool sends_more(const MergePlan& plan, const TimeModel& model, int ranks) {
  if (model.wire().dense() || plan.sharding) return false;
  Bytes messages = 0;
  for (const Group& group : plan.groups) {
    const Bytes message = model.wire_bytes(group.begin, group.end);
    // The second round of int8 and int4 carries as many bytes as the first.
    const bool twice = model.wire().spec().bits != 0;
    messages += twice ? 2 * share_bytes(model.wire(), message, ranks) * ranks : message;
  }
  return bus_factor(model.collective(), ranks) * static_cast<double>(messages) >
         bus_factor(Collective::kAllReduce, ranks) *
             static_cast<double>(model.bytes(0, model.tensor_count()));
}

// A simulation of a run has its network in the workload.
const Cluster* measured_cluster_of(const Scenario& scenario) {
  if (scenario.network != nullptr) return &scenario.network->cluster;
  return scenario.workload->link ? scenario.workload->link->measured.get() : nullptr;
}

void plan(CaseRecord& record, const Options& given, const Scenario& scenario,
          const TimeModel& model, Optima& optima, bool compact) {
  record.predicted.optimal_ns = optima.of(record.choice.options);
  record.predicted.bound_ns = optima.bound();
  try {
    require_published(record, scenario, model);
    if (record.choice.strategy == "optimal") require_optimum(model, record.predicted.optimal_ns);
    const auto shard_ranks = replica_size(record.choice.strategy, given, scenario.ranks);
    if (shard_ranks && scenario.network != nullptr) {
      require_mesh(scenario.network->cluster, scenario.ranks, *shard_ranks);
    }
    PlannedCase planned = plan_case(record.choice.strategy, given, model, optima);
    if (planned.plan.sharding) {
      require_arithmetic(*planned.plan.sharding, *scenario.workload);
      record.planned.traffic = predict_fsdp(model, planned.plan, false).traffic;
    }
    record.compute_alone_ns = model.accumulating() + model.forward() +
                              model.ready(model.tensor_count() - 1) +
                              update_time(model, planned.plan);
    record.planned.sent_bytes = sent_bytes(planned.plan, model, scenario, record.planned.traffic);
    record.outcome.status = CaseStatus::kOk;
    record.choice.options = std::move(planned.options);
    record.predicted.set_timeline(std::move(planned.timeline));
    if (sends_more(planned.plan, model, scenario.ranks)) record.outcome.flags.add(Flag::kSendsMore);
    if (const Cluster* const cluster = measured_cluster_of(scenario)) {
      record.job.measured_ranks = measured_ranks_of(*cluster);
      record.job.network_noise = cluster->noise;
      if (sends_unmeasured(planned.plan, model, *cluster, scenario.ranks))
        record.outcome.flags.add(Flag::kCostsScaled);
    }
    if (const KernelDevice* gpu = gpu_of(scenario); gpu != nullptr && !scenario.workload->link) {
      check_memory_fit(record, planned.plan, *scenario.workload, *gpu);
    }
    if (compact) record.predicted.spans = std::vector<Span>();
    if (!compact) record.planned.hash = fmt::format("{:016x}", hash(planned.plan, model));
    record.set_plan(std::move(planned.plan));
    record.predicted.optimal_ends = optima.known_ends();
  } catch (const UnsupportedError& reason) {
    record.choice.options.erase("groups");  // as in a measured run
    record.outcome.reason = reason.what();
    if (const auto* typed = dynamic_cast<const ObstacleError*>(&reason))
      record.outcome.obstacle = typed->obstacle();
  }
}

// Only FSDP has a setting to fall back to: the ranking's needs more memory than the config's.
void plan_within_memory(CaseRecord& record, const ChoiceConfig& entry, const Scenario& scenario,
                        const TimeModel& model, Optima& optima, bool compact) {
  const CaseRecord blank = record;
  plan(record, entry.options, scenario, model, optima, compact);
  const auto smaller = exceeds_memory(record) ? communicating_as_named(entry) : std::nullopt;
  if (!smaller) return;
  record = blank;
  plan(record, smaller->options, scenario, model, optima, compact);
}

// Returns whether the result is small enough to be complete. For each tensor, a case stores at
// least one span and a scenario stores one entry of its profile.
bool keeps_all(const std::vector<Scenario>& scenarios, std::size_t commands) {
  std::size_t cases = 0;
  std::size_t tensors = 0;
  for (const Scenario& scenario : scenarios) {
    const std::size_t own = scenario.strategies->size() + commands;
    cases += own;
    tensors += scenario.workload->profile.tensors.size() * own;
  }
  return cases <= kMaxFullCases && tensors <= kMaxFullTensors;
}

// Runs the user's commands for all threads. A command may keep files, so only one runs at a time.
class CommandRunner {
 public:
  ReadyPlan plan(const StrategyCommand& command, const Profile& profile) {
    const std::scoped_lock lock(mutex_);
    if (const auto hung = timed_out_.find(command.name); hung != timed_out_.end())
      return hung->second;
    const Stamp begin = now();
    ReadyPlan own = plan_by_command(command, profile);
    if (own.failed && static_cast<double>(now() - begin) >= command.timeout_ns)
      timed_out_.emplace(command.name, own);
    return own;
  }

 private:
  std::mutex mutex_;
  std::map<std::string, ReadyPlan> timed_out_;
};

void add_own_plan(CaseRecord& record, const ReadyPlan& own, const Scenario& scenario,
                  const TimeModel& model, Optima& optima, bool compact) {
  if (own.plan.groups.empty()) {
    if (own.failed) record.outcome.status = CaseStatus::kFailed;
    record.outcome.reason = own.reason;
    return;
  }
  record.outcome.not_used = join(own.notes, "; ");
  record.choice.strategy = kGivenPlan;
  plan(record, given_plan_options("", given_buckets(own.plan)), scenario, model, optima, compact);
  record.choice.strategy = record.planned.plan.strategy = own.strategy;
  record.choice.options = {};
}

struct SimulatedScenario {
  std::vector<CaseRecord> records;
  std::optional<Profile> profile;    // where the result keeps it
  std::optional<Profile> reordered;  // the same in the order of find_unused_parameters
};

void drop_plans(SimulatedScenario& simulated) {
  for (CaseRecord& record : simulated.records) {
    record.planned.plan = MergePlan();
    record.predicted.optimal_ends = std::vector<std::size_t>();
  }
}

constexpr const char* kReorderedKey = "/find_unused_parameters";

// The case's buckets are ranges of another order of the tensors, so it gets a profile of its own.
// The optimum and the bound stay those of the ready order, which DDP has without that argument.
void plan_in_order_of_registration(SimulatedScenario& simulated, CaseRecord& record,
                                   const Options& given, const Scenario& scenario,
                                   const Profile& profile, Optima& optima, bool compact) {
  Profile ordered = in_ddp_order(profile, true);
  plan(record, given, scenario, TimeModel(ordered), optima, compact);
  if (compact || ordered.tensors == profile.tensors) return;
  record.set.profile += kReorderedKey;
  record.predicted.optimal_ends.clear();
  simulated.reordered = std::move(ordered);
}

SimulatedScenario simulate_scenario(const Scenario& scenario, bool compact,
                                    const ScenarioObserver& observe, const Simulation& simulation,
                                    CommandRunner& runner) {
  const std::vector<ChoiceConfig>& strategies = *scenario.strategies;
  SimulatedScenario simulated;
  for (const ChoiceConfig& strategy : strategies)
    simulated.records.push_back(blank_record(scenario, strategy));
  std::vector<StrategyCommand> commands = simulation.commands;
  std::erase_if(commands, [&](const auto& one) { return !one.runs_with(scenario.compressor->id); });
  for (const StrategyCommand& command : commands) {
    CaseRecord& record = simulated.records.emplace_back(blank_record(scenario, {kGivenPlan, {}}));
    record.choice.strategy = command.name;
    record.choice.options = {};
  }
  for (CaseRecord& record : simulated.records)
    record.set.profile = compact ? workload_key(*scenario.workload) : scenario_key(scenario);
  const auto skip_all = [&](const std::string& reason) {
    for (CaseRecord& record : simulated.records) record.outcome.reason = reason;
    if (!compact) simulated.profile = scenario.workload->profile;
    return simulated;
  };
  if (const auto& fit = scenario.workload->ratio; is_skipped(fit))
    return skip_all(fit.value().skipped);
  Profile profile;
  try {
    profile = profile_of(scenario);
  } catch (const InputError& reason) {
    return skip_all(reason.what());
  }
  const RatioTerms terms =
      ratio_terms(profile, !counted_compressor(scenario.workload->ratio).empty());
  const TimeModel model(profile);
  Optima optima(model);
  for (std::size_t i = 0; i < simulated.records.size(); ++i) {
    CaseRecord& record = simulated.records[i];
    record.set.set_ratio(terms);
    if (i < strategies.size() && record.choice.options.is_word(kFindUnused, "true")) {
      plan_in_order_of_registration(simulated, record, strategies[i].options, scenario, profile,
                                    optima, compact);
    } else if (i < strategies.size()) {
      plan_within_memory(record, strategies[i], scenario, model, optima, compact);
    } else {
      add_own_plan(record, runner.plan(commands[i - strategies.size()], profile), scenario, model,
                   optima, compact);
    }
    if (record.outcome.status == CaseStatus::kOk && record.planned.traffic.empty()) {
      record.set.topology = topology_of(scenario, profile);
      record.predicted.compression_ns = compression_time(record.planned.plan, profile, model);
    }
  }
  if (observe) {
    observe({.scenario = &scenario,
             .model = &model,
             .records = simulated.records,
             .is_compact = compact});
  }
  if (!compact) simulated.profile = std::move(profile);
  return simulated;
}

// Every strategy plans again, because nobody knows which of the two networks it would find.
void add_ranking_steps(std::vector<CaseRecord>& records, const Scenario& scenario, bool compact,
                       const Simulation& simulation, CommandRunner& runner) {
  const UnslowedScenario unslowed(scenario);
  const SimulatedScenario again =
      simulate_scenario(unslowed.scenario(), compact, /*observe=*/{}, simulation, runner);
  keep_safer_plans(records, again.records, scenario);
  complete_baseline(records, simulation, scenario);
}

}  // namespace

Result simulate(const Simulation& simulation, int threads) {
  return simulate(simulation, ScenarioList(simulation), threads, /*observe=*/{});
}

Result simulate(const Simulation& simulation, const ScenarioList& list, int threads,
                const ScenarioObserver& observe) {
  const std::vector<Scenario>& scenarios = list.scenarios();
  const bool compact = !keeps_all(scenarios, simulation.commands.size());
  CommandRunner runner;
  std::vector<SimulatedScenario> simulated(scenarios.size());
  in_parallel(scenarios.size(), threads, [&](std::size_t i) {
    simulated[i] = simulate_scenario(scenarios[i], compact, observe, simulation, runner);
    if (simulation.ranks_clusters)
      add_ranking_steps(simulated[i].records, scenarios[i], compact, simulation, runner);
    flag_unequal_cases(simulated[i].records, simulation, scenarios[i]);
    if (compact) drop_plans(simulated[i]);
  });
  Result result;
  result.name = simulation.name;
  result.simulated = true;
  *result.environment = describe_program();
  *result.config = *simulation.config;
  for (std::size_t i = 0; i < scenarios.size(); ++i) {
    if (compact) {
      result.profiles.try_emplace(workload_key(*scenarios[i].workload),
                                  without_collectives(scenarios[i].workload->profile));
    } else {
      result.profiles.try_emplace(scenario_key(scenarios[i]), std::move(*simulated[i].profile));
      if (auto& reordered = simulated[i].reordered)
        result.profiles.try_emplace(scenario_key(scenarios[i]) + kReorderedKey,
                                    std::move(*reordered));
    }
    std::move(simulated[i].records.begin(), simulated[i].records.end(),
              std::back_inserter(result.cases));
  }
  result.verdict = decide_verdict(StepEvidence(result.cases, true));
  result.complete = true;
  return result;
}

}  // namespace mergewise
