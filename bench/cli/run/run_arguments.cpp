// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/run_arguments.hpp"

#include "bench/cli/commands.hpp"
#include "bench/cli/options/machine_facts.hpp"
#include "bench/cli/options/network_options.hpp"
#include "bench/cli/options/ratio_option.hpp"
#include "bench/cli/run/run_notes.hpp"
#include "bench/cli/run/run_source.hpp"
#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/launch/fingerprint.hpp"
#include "bench/loaders/default_batch.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/measure/repeat/stored_run.hpp"
#include "bench/measure/repeat/workload_sources.hpp"
#include "bench/measure/run/case_set.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"
#include "bench/tools/advice/advice_files.hpp"
#include "bench/verdict/versus.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

void choose_batches(RunRequest& request) {
  const DeviceKind device = device_of(request);
  use_batches_of(device, request.workloads);
  const bool has_real_layers = compute_mode_of(request) == ComputeMode::kGemm;
  request.workloads =
      with_default_batches(request.workloads, layer_device_of(has_real_layers, device));
}

// Returns how many ranks are started.
int started_ranks(const RunArguments& arguments, const RankIdentity& identity,
                  const RunConfig& config, std::optional<int> local_ranks) {
  const bool alone = is_alone(identity);
  const std::string asker = arguments.rank.swept.empty() ? arguments.config : "--ranks";
  const int ranks = alone ? local_ranks.value_or(config.most_running_ranks()) : identity.size;
  if (alone && !arguments.dry_run && ranks > kMaxLocalRanks) {
    throw InputError(
        fmt::format("{} asks for {} ranks, but at most {} are started on one host: start them with "
                    "a launcher (docs/clusters.md), or change `ranks`",
                    arguments.rank.ranks ? "--ranks" : asker, ranks, kMaxLocalRanks));
  }
  if (config.most_running_ranks() > ranks) {
    throw InputError(
        fmt::format("{} asks for a case with {} ranks, but there are {}: start more "
                    "ranks or change `ranks`",
                    asker, config.most_running_ranks(), ranks));
  }
  return ranks;
}

int stored_ranks(const RunArguments& arguments, const RankIdentity& identity,
                 const StoredRun& stored) {
  const bool alone = is_alone(identity);
  const int ranks = alone ? arguments.rank.ranks.value_or(stored.ranks) : identity.size;
  if (ranks != stored.ranks || ranks < stored.config.most_running_ranks()) {
    throw InputError(
        fmt::format("cannot repeat {}: it was measured on {}, but there are {}: start as many, or "
                    "run its config",
                    arguments.config, counted(stored.ranks, "rank"), ranks));
  }
  if (alone && !arguments.dry_run && (stored.ranks_per_host.size() > 1 || ranks > kMaxLocalRanks)) {
    throw InputError(
        fmt::format("cannot repeat {}: its {} ranks were not local ones: start them with a "
                    "launcher (docs/clusters.md)",
                    arguments.config, ranks));
  }
  return ranks;
}

// Returns --out or its default. For a repetition, the default differs from the directory of the
// repeated result, which must not be overwritten.
std::string output_directory(const RunArguments& arguments, const RunSource& source) {
  const RunRequest& request = source.request;
  std::filesystem::path out = arguments.out;
  if (out.empty()) {
    out = "out/" + request.name + (source.stored ? "-repeat" : "");
    std::error_code ignored;
    if (std::filesystem::equivalent(out / "result.json", request.source, ignored) && source.stored)
      out += "-repeat";
  }
  std::vector<std::string> files{"result.json", "trace.json"};
  for (int i = 1; i <= arguments.launches && arguments.launches > 1; ++i)
    files.push_back(fmt::format("launch-{}/result.json", i));
  if (source.stored) files.insert(files.end(), {"launches.json", std::string(kCapsFile) + ".json"});
  check_outputs_are_not_inputs(out, files, request.source, request.workloads);
  return out;
}

// A link that only stands in for a missing network or a second GPU suits a cluster too.
bool asks_for_local_ranks(const RunArguments& arguments, const RunConfig& config) {
  const bool needs_one_host = config.link && config.link->scope == LinkScope::kEverywhere;
  return arguments.dry_run || arguments.launches > 1 || needs_one_host || config.networks;
}

bool looks_like_a_file(const std::filesystem::path& out) {
  const std::filesystem::path ending = out.extension();
  return ending == ".json" || ending == ".csv" || ending == ".md" || ending == ".html";
}

// DDP trains such a model only with this argument, with which it fills its buckets from the end.
void sweep_with_unused_parameters(LoadedWorkload& loaded) {
  ProfileCases& cases = loaded.cases.value();
  for (ChoiceConfig& strategy : cases.strategies) strategy = with_unused_parameters(strategy);
  cases.notes.emplace_back(
      "some parameters get no gradient, so `ddp` has find_unused_parameters=true");
}

std::vector<LoadedWorkload> loaded_workloads(const RunArguments& arguments, RunSource& source) {
  auto workloads =
      source.stored ? std::move(source.stored->workloads) : load_workloads(source.request);
  for (LoadedWorkload& loaded : workloads) {
    loaded.commands = source.commands;
    if (!arguments.caps.empty() && loaded.workload.find_unused_parameters)
      sweep_with_unused_parameters(loaded);
    // A new version of a rule takes the place of the stored one.
    for (auto& [key, set] : loaded.stored) {
      std::erase_if(set.plans, [&](const ReadyPlan& plan) {
        return std::ranges::contains(loaded.commands, plan.strategy, &StrategyCommand::name);
      });
    }
  }
  return workloads;
}

// A missing device gives one message here, and no rank waits for another.
void check_machine(const RunArguments& arguments, const RunRequest& request,
                   const RunConfig& config) {
  check_device_rules(config);
  if (arguments.dry_run) return check_overrides(config);
  if (request.flags.arithmetic) check_arithmetic_flag(config);
  check_backend(config);
}

std::vector<std::string> strategy_names(const RunConfig& config,
                                        const std::vector<LoadedWorkload>& workloads) {
  std::vector<std::string> names;
  for (const LoadedWorkload& job : workloads) {
    for (const ChoiceConfig& compressor : compressors_of(config, job)) {
      for (const ChoiceConfig& strategy : strategies_of(config, job, compressor))
        add_if_new(names, strategy.id);
    }
    for (const StrategyCommand& command : job.commands) add_if_new(names, command.name);
    for (const auto& [key, set] : job.stored) {
      for (const ReadyPlan& plan : set.plans) add_if_new(names, plan.strategy);
    }
  }
  return names;
}

void print_workload_notes(const RunConfig& config, const std::vector<LoadedWorkload>& workloads) {
  // The workloads that one config entry expands to have the same notes, which are printed once.
  std::vector<std::string> previous;
  for (const LoadedWorkload& workload : workloads) {
    const std::vector<std::string> notes = notes_on(config, workload);
    if (notes != std::exchange(previous, notes)) print_notes(notes);
  }
}

RunSetup setup_of(const RunArguments& arguments, const RunSource& source,
                  const RunSettings& settings) {
  const StoredRun* const stored = source.stored ? &*source.stored : nullptr;
  RunSetup setup{.strategy_commands = arguments.own.commands,
                 .link_costs = stored != nullptr ? stored->link_costs
                                                 : digest_of_networks(settings.networks,
                                                                      settings.workloads.size()),
                 .repeats = stored != nullptr ? stored->started : ""};
  *setup.workloads = workload_sources(settings.config, stored);
  *setup.scripts = script_digests(settings.workloads.front());
  *setup.plan_files = plan_file_digests(settings.workloads.front());
  for (const LoadedWorkload& loaded : settings.workloads)
    setup.models->push_back(model_fingerprint(loaded.workload));
  return setup;
}

SessionOptions session_options(const RunArguments& arguments, const RunSource& source,
                               const RunSettings& settings, const std::string& out) {
  const auto local = local_launch();
  SessionOptions options{local ? local->out.string() : out, arguments.format};
  options.remedy_for_skipped = std::bind_front(remedy_for_skipped, settings.config.device);
  options.resume = arguments.resume;
  options.verbose = arguments.verbose;
  options.baseline = arguments.baseline;
  options.is_one_of_launches = arguments.launches > 1;
  if (local) options.first_result = local->first_result;
  options.setup = setup_of(arguments, source, settings);
  if (source.stored) options.ranks_per_host = source.stored->ranks_per_host;
  return options;
}

}  // namespace

ResolvedRun resolve_run(const RunArguments& arguments) {
  RunSource source = source_of(arguments);
  check_case_count(source.request);
  choose_batches(source.request);
  const RunRequest& request = source.request;
  RankArguments rank = arguments.rank;
  if (!source.stored) rank.ranks = request.flags.ranks;
  const RankIdentity identity = identity_of(rank);
  const bool logs = identity.rank == 0 && !local_launch();
  const auto note = [&](const std::vector<std::string>& notes) {
    if (logs) print_notes(notes);
  };
  note(source.notes);
  note(source.ignored_key_notes);
  if (arguments.dry_run) rank.interface.clear();  // A login node has other interfaces.
  const NetworkOptions network = network_of(rank, request.deadline_ns, device_of(request));
  const std::string out = output_directory(arguments, source);
  if (looks_like_a_file(out))
    note({fmt::format("--out is a directory, so the result will be {}/result.json", out)});
  if (!source.stored) note(accelerator_notes(accelerator_of(request)));

  auto workloads = loaded_workloads(arguments, source);
  const ResolvedConfig resolved =
      resolve_config(request, machine_facts(request, identity, arguments.dry_run),
                     source.stored ? WorkloadFacts{} : workload_facts(workloads));
  const RunConfig& config = resolved.config;
  const int ranks = source.stored ? stored_ranks(arguments, identity, *source.stored)
                                  : started_ranks(arguments, identity, config, rank.ranks);
  check_machine(arguments, request, config);
  for (const LoadedWorkload& loaded : workloads) {
    if (!source.stored) check_workload(config, loaded);
  }
  check_baseline(arguments.baseline, strategy_names(config, workloads));
  note(resolved.notes);
  note(one_rank_notes(request, config));
  if (logs && !source.stored) print_workload_notes(config, workloads);
  if (!source.stored) note(unusual_case_notes(config, workloads));
  check_slurm_job(arguments.rank, identity, asks_for_local_ranks(arguments, config));
  if (arguments.launches > 1 && !is_alone(identity) && !local_launch()) {
    throw InputError(
        "--launches starts the ranks anew each time: leave it out under a launcher, and pool the "
        "runs with `mergewise rank`");
  }
  auto networks = source.stored ? source.stored->networks : networks_for(config, workloads);
  const RunSettings settings{
      .config = config, .workloads = std::move(workloads), .networks = std::move(networks)};
  return {settings,    identity, ranks, network, session_options(arguments, source, settings, out),
          source.owner};
}

}  // namespace mergewise
