// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/predicted_run.hpp"

#include "bench/cli/commands.hpp"
#include "bench/cli/run/run_source.hpp"
#include "bench/config/config_keys.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/profile.hpp"
#include "bench/loaders/profile_cases.hpp"
#include "bench/loaders/shipped_configs.hpp"
#include "bench/loaders/vocabulary.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

namespace mergewise {
namespace {

void add_job_flags(const JobFlags& flags, RunArguments& arguments) {
  static_cast<ModelFlags&>(arguments.model) = flags.model;
  arguments.lists = {.models = flags.models, .batches = flags.batches};
  arguments.strategies = flags.strategies;
  arguments.options = flags.options;
  arguments.networks = {.clusters = flags.config.clusters,
                        .bandwidths_gbps = flags.config.bandwidths_gbps,
                        .latencies_us = flags.config.latencies_us};
  use_ranks(flags.config.ranks, arguments.rank);
}

bool asks_for_training(const JobFlags& flags) {
  const SimulateConfig& given = flags.config;
  const bool has_flag_that_run_lacks = !flags.nodes.empty() || flags.hardware != HardwareConfig{} ||
                                       given.measured != MeasuredSteps{} ||
                                       given.memory != MemoryConfig{} || given.checkpointing;
  return has_flag_that_run_lacks && flags.describes_hardware();
}

// A config that has only the keys of both commands becomes a run's by a flag for its network.
bool may_be_a_run(const Node& root, const RunArguments& arguments) {
  if (!root.is_map() || !root.find("workloads") || root.find("schema")) return false;
  const bool has_flag = has_flags_of_run_only(arguments) || arguments.networks != NamedNetworks();
  return is_config_of_run(root) ||
         (has_flag && keys_only_for(ConfigReader::kSimulate, root).empty());
}

// Refuses the workloads that a run refuses on its network. Returns notes on those whose own costs
// are of other ranks or of another link than the flags ask for.
std::vector<std::string> check_own_costs(const RunConfig& run, const RunArguments& arguments) {
  std::vector<std::string> notes;
  for (const WorkloadConfig& job : run.workloads) {
    const Profile profile = job.profile.empty() ? Profile() : load_profile(job.profile);
    const std::string name =
        job.model.empty() ? profile.name + job.file.stem().string() : job.model;
    check_suits_network(run, name, job.comm_ratio.has_value(), profile.all_reduce.has_value());
    const auto differs = [&](int ranks) { return profile.ranks.value_or(ranks) != ranks; };
    if (profile.all_reduce &&
        (!arguments.link.empty() || std::ranges::any_of(run.ranks, differs))) {
      notes.push_back(fmt::format(
          "workload '{}' is predicted with the costs in its profile, whatever the ranks and the "
          "link: calibrate on those, or describe a training with --nodes",
          name));
    }
  }
  return notes;
}

std::string introduction_of(const RunConfig& run, const RunArguments& arguments) {
  const bool names_ranks = arguments.rank.ranks || !arguments.rank.swept.empty();
  const bool names_hardware = !arguments.model.accelerator.empty() ||
                              (names_ranks && arguments.networks != NamedNetworks());
  if (!names_hardware) return "";
  const std::string network = run.link
                                  ? fmt::format("an emulated link of {:g} Gbit/s and {}",
                                                run.link->gbps, human_time(run.link->a_us * 1e3))
                                  : "the networks named below";
  return fmt::format(
      "This predicts `mergewise run` with these flags, on {}. For a training, which also has an "
      "optimizer, add --nodes or --gpus-per-node.",
      network);
}

SimulatedJobs simulation_of(const RunArguments& arguments, const JobFlags& flags,
                            const Node& root) {
  RunSource source = source_of(arguments);
  SimulateConfig config = simulation_of_run(source.request, root, vocabulary());
  const RunConfig& run = config.replay.value();
  source.notes.append_range(check_own_costs(run, arguments));
  if (const std::string& gpu = flags.model.accelerator; !gpu.empty()) use_gpu(gpu, config);
  if (is_gpu(run.device)) {
    use_nccl_defaults(config.strategies);
    for (auto& own : config.strategies_by_compressor | std::views::values) use_nccl_defaults(own);
  }
  config.own_compressors = arguments.compressors.empty();
  use_training_flags(flags, config);
  print_notes(source.notes);
  std::string introduction = introduction_of(run, arguments);
  return {.config = std::move(config),
          .commands = std::move(source.commands),
          .introduction = std::move(introduction)};
}

}  // namespace

bool has_flags_of_run_only(const RunArguments& arguments) {
  return !arguments.link.empty() || !arguments.device.empty() || arguments.model.host;
}

std::optional<SimulatedJobs> predicted_run(const RunArguments& shared, const JobFlags& flags) {
  if (shared.config.empty() || asks_for_training(flags)) return std::nullopt;
  RunArguments arguments = shared;
  add_job_flags(flags, arguments);
  const Node root = parse_file(find_config(arguments.config).file, kConfigLimits);
  if (!may_be_a_run(root, arguments)) return std::nullopt;
  const bool may_be_training = flags.describes_hardware() && !has_flags_of_run_only(arguments);
  try {
    return simulation_of(arguments, flags, root);
  } catch (const UnknownNetworkError&) {
    throw;
  } catch (const InputError& refusal) {
    if (!may_be_training) throw;
    try {
      static_cast<void>(hardware_of(flags));
    } catch (const InputError& lack) {
      throw InputError(fmt::format("{}; as a training, {}", refusal.what(), lack.what()));
    }
    return std::nullopt;
  }
}

}  // namespace mergewise
