// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/run_arguments.hpp"

#include "bench/cli/commands.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/ratio_option.hpp"
#include "bench/cli/run/run_notes.hpp"
#include "bench/cli/run/run_source.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/launch/fingerprint.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/measure/repeat/stored_run.hpp"
#include "bench/measure/repeat/workload_sources.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/runtime/backend/gpu_module.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"
#include "bench/tools/advice/advice_files.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

int max_ranks(const RunConfig& config) {
  return *std::max_element(config.ranks.begin(), config.ranks.end());
}

// Returns the number of ranks of a run that takes all there are.
int all_ranks(const RunArguments& arguments, const RankIdentity& identity, bool on_gpus) {
  if (!is_alone(identity)) return identity.size;
  if (arguments.rank.ranks) return *arguments.rank.ranks;
  if (!arguments.rank.swept.empty()) return std::ranges::max(arguments.rank.swept);
  if (!on_gpus) return kDefaultRanks;
  if (!arguments.dry_run) return static_cast<int>(load_gpu_module().devices().size());
  print_notes({fmt::format("a dry run counts no GPUs, so it assumes {}: give yours with --ranks",
                           kDefaultRanks)});
  return kDefaultRanks;
}

// Applies --device and `ranks: all`, and returns the notes about them.
std::vector<std::string> choose_device(const RunArguments& arguments, const RankIdentity& identity,
                                       RunSource& source) {
  RunConfig& config = source.config;
  if (source.stored) return {};
  const bool to_gpus = is_gpu(arguments.device);
  if (!arguments.device.empty() && !to_gpus) {
    config.device = "cpu";
    config.collective = "gloo";
  }
  // A single GPU needs its config's emulated link, which only several ranks replace.
  const bool counts_gpus = to_gpus && (!arguments.dry_run || !arguments.rank.swept.empty());
  const bool drops_link =
      config.link && (counts_gpus ? all_ranks(arguments, identity, true)
                                  : arguments.rank.ranks.value_or(identity.size)) > 1;
  if (!to_gpus || (is_gpu(config.device) && !drops_link)) {
    if (source.takes_all_ranks || (source.lacks_ranks && !is_alone(identity)))
      config.ranks = {all_ranks(arguments, identity, is_gpu(config.device))};
    return {};
  }
  const int gpus = all_ranks(arguments, identity, true);
  // The default layer times are a V100's, and would be mistaken for those of the actual GPUs.
  const bool real_gemms =
      !source.names_compute &&
      std::none_of(config.workloads.begin(), config.workloads.end(),
                   [](const WorkloadConfig& workload) { return workload.model.empty(); });
  const std::vector<int> listed = config.ranks;
  std::vector<std::string> notes{move_to_gpus(config, gpus, real_gemms)};
  if (!arguments.rank.swept.empty()) {
    config.ranks = arguments.rank.swept;
  } else if (listed.size() > 1) {
    notes.push_back(fmt::format(
        "--device cuda ignores the config's list of `ranks`: to measure each, add --ranks {}",
        fmt::join(listed, ",")));
  }
  return notes;
}

// Applies `link.only_on_one_gpu`, once the device and the ranks are known.
void choose_link(RunConfig& config) {
  if (!config.link || !config.link->only_on_one_gpu) return;
  if (is_gpu(config.device) && max_ranks(config) == 1) {
    config.link->ranks = std::max(config.link->ranks, 2);
  } else {
    config.link.reset();
  }
}

// Applies `compute_on_gpus`. The result then stores only the compute that was used.
std::vector<std::string> choose_compute(RunSource& source) {
  RunConfig& config = source.config;
  const auto own = std::exchange(config.compute_on_gpus, std::nullopt);
  if (!own || !is_gpu(config.device)) return {};
  if (own->mode == "gemm" && !have_layer_shapes(config.workloads))
    return {"the layers are simulated on the GPUs, because a workload has no shapes of its layers"};
  config.compute = *own;
  source.names_precision = true;
  return {};
}

// Adapts what the config leaves open to this host's GPUs and NCCL, and returns the notes about it.
std::vector<std::string> fit_to_gpus(const RunArguments& arguments, RunSource& source) {
  RunConfig& config = source.config;
  if (arguments.config.empty()) return compute_as_in_training(config, arguments.model.arithmetic);
  std::vector<std::string> notes = drop_unsupported_settings(config);
  const auto choose = source.names_precision ? resolve_mixed_precision : choose_precision;
  for (std::string& note : choose(config)) notes.push_back(std::move(note));
  return notes;
}

// Applies --ranks, and returns how many ranks are started.
int choose_ranks(const RunArguments& arguments, const RankIdentity& identity, RunConfig& config) {
  const bool alone = is_alone(identity);
  const std::string asker = arguments.rank.swept.empty() ? arguments.config : "--ranks";
  const int ranks = alone ? arguments.rank.ranks.value_or(max_ranks(config)) : identity.size;
  if (alone && !arguments.dry_run && ranks > kMaxLocalRanks) {
    throw InputError(
        fmt::format("{} asks for {} ranks, but at most {} are started on one host: start them with "
                    "a launcher (docs/clusters.md), or change `ranks`",
                    arguments.rank.ranks ? "--ranks" : asker, ranks, kMaxLocalRanks));
  }
  if (arguments.rank.ranks && config.ranks.size() == 1 && config.ranks[0] != ranks) {
    if (alone) {
      print_notes({fmt::format("--ranks overrides the config: {} instead of {}",
                               counted(ranks, "rank"), config.ranks[0])});
    }
    config.ranks = {ranks};
  }
  if (max_ranks(config) > ranks) {
    throw InputError(
        fmt::format("{} asks for a case with {} ranks, but there are {}: start more "
                    "ranks or change `ranks`",
                    asker, max_ranks(config), ranks));
  }
  return ranks;
}

int stored_ranks(const RunArguments& arguments, const RankIdentity& identity,
                 const StoredRun& stored) {
  const bool alone = is_alone(identity);
  const int ranks = alone ? arguments.rank.ranks.value_or(stored.ranks) : identity.size;
  if (ranks != stored.ranks || ranks < max_ranks(stored.config)) {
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
  const RunConfig& config = source.config;
  std::filesystem::path out = arguments.out;
  if (out.empty()) {
    out = "out/" + config.name + (source.stored ? "-repeat" : "");
    std::error_code ignored;
    if (std::filesystem::equivalent(out / "result.json", config.source, ignored) && source.stored)
      out += "-repeat";
  }
  std::vector<std::string> files{"result.json", "trace.json"};
  for (int i = 1; i <= arguments.launches && arguments.launches > 1; ++i)
    files.push_back(fmt::format("launch-{}/result.json", i));
  if (source.stored) files.insert(files.end(), {"launches.json", std::string(kCapsFile) + ".json"});
  check_outputs_are_not_inputs(out, files, config.source, config.workloads);
  return out;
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
  auto workloads = source.stored ? std::move(source.stored->workloads)
                                 : load_workloads(source.config, source.named);
  for (LoadedWorkload& loaded : workloads) {
    loaded.commands = arguments.own.parsed(source.config.deadline_ns);
    if (!arguments.caps.empty() && loaded.workload.find_unused_parameters)
      sweep_with_unused_parameters(loaded);
    // A new version of a rule takes the place of the stored one.
    for (auto& [key, set] : loaded.stored) {
      std::erase_if(set.plans, [&](const ReadyPlan& plan) {
        return std::ranges::count(loaded.commands, plan.strategy, &StrategyCommand::name) > 0;
      });
    }
  }
  return workloads;
}

void print_workload_notes(const RunConfig& config, const std::vector<LoadedWorkload>& workloads) {
  // The workloads that one config entry expands to have the same notes, which are printed once.
  std::vector<std::string> previous;
  for (const LoadedWorkload& workload : workloads) {
    const std::vector<std::string> notes = notes_on(config, workload);
    if (notes != std::exchange(previous, notes)) print_notes(notes);
  }
}

SessionOptions session_options(const RunArguments& arguments, const RunSource& source,
                               const std::vector<LoadedWorkload>& workloads,
                               const std::string& out) {
  const auto local = local_launch();
  SessionOptions options{local ? local->out.string() : out, arguments.format};
  options.remedy_for_skipped =
      std::bind_front(remedy_for_skipped, device_kind(source.config.device));
  options.resume = arguments.resume;
  options.verbose = arguments.verbose;
  options.is_one_of_launches = arguments.launches > 1;
  if (local) options.first_result = local->first_result;
  options.strategy_commands = arguments.own.commands;
  if (source.stored) {
    options.repeats = source.stored->started;
    options.ranks_per_host = source.stored->ranks_per_host;
  }
  *options.workload_sources =
      workload_sources(source.config, source.stored ? &*source.stored : nullptr);
  *options.digests = strategy_digests(workloads);
  for (const auto& loaded : workloads)
    options.model_fingerprints.push_back(model_fingerprint(loaded.workload));
  return options;
}

}  // namespace

ResolvedRun resolve_run(const RunArguments& arguments) {
  const RankIdentity identity = identity_of(arguments.rank);
  const bool logs = identity.rank == 0 && !local_launch();
  const auto note = [&](const std::vector<std::string>& notes) {
    if (logs) print_notes(notes);
  };
  RunSource source = source_of(arguments);
  RunConfig& config = source.config;
  note(source.notes);
  note(choose_device(arguments, identity, source));
  note(choose_compute(source));
  RankArguments rank = arguments.rank;
  if (arguments.dry_run) rank.interface.clear();  // A login node has other interfaces.
  const NetworkOptions network = network_of(rank, config.deadline_ns, config.device);
  config.deadline_ns = network.timeout_ns;
  const std::string out = output_directory(arguments, source);
  if (looks_like_a_file(out))
    note({fmt::format("--out is a directory, so the result will be {}/result.json", out)});
  const int ranks = source.stored ? stored_ranks(arguments, identity, *source.stored)
                                  : choose_ranks(arguments, identity, config);
  choose_link(config);
  // A missing device gives one message here, and no rank waits for another.
  check_device_rules(config);
  arguments.dry_run ? check_overrides(config) : check_backend(config);
  note(one_rank_notes(arguments, source));
  if (!arguments.dry_run || !is_gpu(config.device)) note(fit_to_gpus(arguments, source));
  if (!source.stored) note(accelerator_notes(config.compute.accelerator));
  auto workloads = loaded_workloads(arguments, source);
  check_device_rules(config);  // Profiles may have brought compressors.
  if (logs && !source.stored) print_workload_notes(config, workloads);
  if (!source.stored) note(unusual_case_notes(arguments, config, workloads));
  if (arguments.launches > 1 && !is_alone(identity) && !local_launch()) {
    throw InputError(
        "--launches starts the ranks anew each time: leave it out under a launcher, and pool the "
        "runs with `mergewise rank`");
  }
  const SessionOptions options = session_options(arguments, source, workloads, out);
  return {{config, std::move(workloads)}, identity, ranks, network, options, source.owner};
}

}  // namespace mergewise
