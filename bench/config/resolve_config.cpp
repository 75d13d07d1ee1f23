// SPDX-License-Identifier: Apache-2.0
#include "bench/config/resolve_config.hpp"

#include "bench/config/config_keys.hpp"
#include "bench/core/add_if_new.hpp"
#include "bench/core/enough_samples.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

using ConfigNotes = std::vector<std::string>;

void copy_shared_keys(const RunKeys& from, RunKeys& to) { to = from; }

bool runs_on_gpus(const RunRequest& request) { return is_gpu(device_of(request)); }

int gpus_of(const MachineFacts& machine, const char* remedy, ConfigNotes& notes) {
  if (machine.gpus) return machine.gpus->count;
  add_if_new(notes,
             fmt::format("a dry run finds no GPUs, so it assumes {}{}", kDefaultRanks, remedy));
  return kDefaultRanks;
}

// Returns the number of ranks of a run that takes all there are.
int all_ranks(const RunRequest& request, const MachineFacts& machine, ConfigNotes& notes) {
  const RunFlags& flags = request.flags;
  if (machine.launched_ranks) return *machine.launched_ranks;
  if (flags.ranks) return *flags.ranks;
  if (!flags.swept_ranks.empty()) return std::ranges::max(flags.swept_ranks);
  if (!runs_on_gpus(request)) return kDefaultRanks;
  return gpus_of(machine, ": give yours with --ranks", notes);
}

// Returns whether --device takes the job from CPUs, or from an emulated link, to real GPUs.
bool is_moved_to_gpus(const RunRequest& request, const MachineFacts& machine, ConfigNotes& notes) {
  if (request.flags.device != DeviceKind::kCuda) return false;
  if (request.device != DeviceKind::kCuda) return true;
  // A single GPU needs its config's emulated link, which only several ranks replace.
  const bool has_own_link = request.link && request.flags.link == LinkFlag::kNone;
  return (has_own_link || request.ranks_of_one_gpu > 0) && all_ranks(request, machine, notes) > 1;
}

// Returns the ranks of each job if each of them is a process.
std::vector<int> real_ranks(const RunRequest& request, const MachineFacts& machine, bool is_moved,
                            ConfigNotes& notes) {
  if (!request.flags.swept_ranks.empty()) return request.flags.swept_ranks;
  const RankChoice asked =
      request.ranks.value_or(is_for_one_gpu(request) ? RankChoice{.numbers = {1}} : RankChoice{});
  if (asked.numbers.size() <= 1) {
    const bool takes_all = asked.is_all() || is_moved || request.flags.ranks;
    return takes_all ? std::vector{all_ranks(request, machine, notes)} : asked.numbers;
  }
  const int most = std::ranges::max(asked.numbers);
  const bool takes_own_gpus = request.flags.device == DeviceKind::kCuda && machine.gpus &&
                              !machine.launched_ranks && !request.flags.ranks;
  if (!takes_own_gpus || most <= machine.gpus->count) return asked.numbers;
  throw InputError(fmt::format(
      "{} asks for a case with {} ranks, but this host has {}: change `ranks`, or start that many "
      "with a launcher (docs/clusters.md)",
      request.source.string(), most, counted(machine.gpus->count, "GPU")));
}

std::vector<int> asked_ranks(const RunRequest& request) {
  if (!request.flags.swept_ranks.empty()) return request.flags.swept_ranks;
  const bool counts_processes = request.ranks_of_one_gpu > 0;
  return counts_processes ? std::vector<int>() : request.ranks.value_or(RankChoice{}).numbers;
}

// On a named network, whatever processes there are stand for each job's ranks.
void choose_standing_ranks(const RunRequest& request, const MachineFacts& machine,
                           RunConfig& config, ConfigNotes& notes) {
  if (!request.nccl_sweep.empty()) {
    throw InputError(fmt::format(
        "{}: a named network has the same times with all settings of NCCL: leave out `nccl_sweep`, "
        "or measure the real network with --link real",
        request.source.string()));
  }
  const bool takes_gpus =
      runs_on_gpus(request) && !is_for_one_gpu(request) && !machine.launched_ranks;
  config.processes = takes_gpus ? gpus_of(machine, "", notes) : machine.launched_ranks.value_or(1);
  config.ranks = asked_ranks(request);
  const int of_one = std::max(request.ranks_of_one_gpu, kDefaultRanks);
  if (config.ranks.empty()) config.ranks = {config.processes > 1 ? config.processes : of_one};
}

// With --link real, nothing stands for absent ranks any longer.
void choose_running_ranks(const RunRequest& request, const MachineFacts& machine, RunConfig& config,
                          ConfigNotes& notes) {
  config.link.reset();
  config.networks.reset();
  config.ranks = asked_ranks(request);
  int processes = all_ranks(request, machine, notes);
  const bool chooses_processes = !machine.launched_ranks && !request.flags.ranks;
  if (chooses_processes && runs_on_gpus(request)) {
    if (machine.gpus) processes = std::min(processes, machine.gpus->count);
  } else if (chooses_processes && request.flags.swept_ranks.empty()) {
    const int of_config = config.ranks.empty() ? processes : std::ranges::max(config.ranks);
    processes = request.networks ? 1 : of_config;
  }
  if (processes == 1) {
    throw InputError(
        "--link real: one process has no network to measure, so start several with a launcher "
        "(docs/clusters.md), on several GPUs, or with --ranks");
  }
  if (config.ranks.size() == 1 && !request.networks) config.ranks.clear();
  std::erase_if(config.ranks, [&](int ranks) { return ranks >= processes; });
  config.ranks.push_back(processes);
}

// Each rank is a process, unless a single GPU emulates its peers.
void choose_ranks_on_link(const RunRequest& request, const MachineFacts& machine, RunConfig& config,
                          ConfigNotes& notes) {
  const bool is_moved = is_moved_to_gpus(request, machine, notes);
  config.ranks = real_ranks(request, machine, is_moved, notes);
  if (!request.link) return;
  const bool is_flag = request.flags.link == LinkFlag::kEmulated;
  const LinkScope scope = request.link->scope;
  const bool suits_one_gpu =
      is_flag || request.ranks_of_one_gpu > 0 || scope != LinkScope::kEverywhere;
  if (runs_on_gpus(request) && config.ranks == std::vector{1} && suits_one_gpu) {
    config.processes = 1;
    config.ranks = {std::max(request.ranks_of_one_gpu, kDefaultRanks)};
    if (is_moved) {
      notes.push_back(fmt::format("--device cuda: one GPU stands for {} ranks on the emulated link",
                                  config.ranks.front()));
    }
  } else if (scope == LinkScope::kOneGpu) {
    config.link.reset();
  } else if (is_moved && !is_flag) {
    notes.emplace_back("--device cuda runs without the emulated link");
    config.link.reset();
  } else if (request.ranks_of_one_gpu > 0 && !is_flag) {
    throw InputError(fmt::format(
        "{}: in 'link', 'ranks' is for a single GPU that stands for several: give it with "
        "'ranks: [1]', and with 'device: cpu' or on several GPUs write how many ranks to run as "
        "'ranks' of the config itself",
        request.source.string()));
  }
}

void choose_ranks_and_network(const RunRequest& request, const MachineFacts& machine,
                              RunConfig& config, ConfigNotes& notes) {
  const bool is_real = request.flags.link == LinkFlag::kReal;
  if (request.processes) {
    config.ranks = request.ranks.value().numbers;
    config.processes = *request.processes;
  } else if (is_real && (request.link || request.networks)) {
    choose_running_ranks(request, machine, config, notes);
  } else if (request.networks) {
    choose_standing_ranks(request, machine, config, notes);
  } else {
    choose_ranks_on_link(request, machine, config, notes);
  }
  // The waits of a slowed link would make it another network.
  if (is_real) config.ratio_rule = {.of_compressed = config.ratio_rule.of_compressed};
  // The smaller jobs of a scaling curve lie where a training of their size would.
  const bool is_about_scaling = request.networks || std::ranges::contains(config.ranks, 1);
  const bool is_real_curve =
      is_about_scaling && config.ranks.size() > 1 && !config.holds_collectives();
  if (is_real_curve && !request.names_placement) config.placement = Placement::kPacked;
}

bool lacks_shapes_for_gpus(const RunRequest& request) {
  return runs_on_gpus(request) && request.compute_on_gpus &&
         request.compute_on_gpus->mode == ComputeMode::kGemm && !request.has_layer_shapes;
}

Precision precision_for(const RunRequest& request, const MachineFacts& machine, int ranks) {
  const bool is_real = compute_mode_of(request) == ComputeMode::kGemm;
  const Precision usual = is_real ? Precision::kMixed : Precision::kFp32;
  const Precision of_keys = requested_compute(request).precision.value_or(usual);
  const bool has_flag = is_real && request.flags.arithmetic;
  const Precision asked = has_flag ? *request.flags.arithmetic : of_keys;
  if (has_flag && !runs_on_gpus(request) && asked != Precision::kFp32) {
    throw InputError(
        fmt::format("--arithmetic {}: CPUs run their GEMMs in fp32; add --device cuda, or --gpu "
                    "for modeled layer times",
                    name_of(asked)));
  }
  if (asked != Precision::kMixed) return asked;
  if (!runs_on_gpus(request)) return Precision::kFp32;
  const bool lacks_bf16 = machine.gpus && machine.gpus->first_without_bf16.value_or(ranks) < ranks;
  return lacks_bf16 ? Precision::kFp16 : Precision::kBf16;
}

std::optional<HostMode> host_for(const RunRequest& request) {
  if (!runs_on_gpus(request) || compute_mode_of(request) != ComputeMode::kGemm) return std::nullopt;
  const auto asked = request.flags.host ? request.flags.host : requested_compute(request).host;
  if (request.graphs && asked == HostMode::kEager) {
    throw InputError(fmt::format(
        "{}: `graphs: true` launches a whole step at once, so it has no eager host: leave out one "
        "of them",
        request.source.string()));
  }
  return asked.value_or(request.graphs ? HostMode::kNone : HostMode::kEager);
}

// GPUs get the layers, the precision and the priorities of a training in PyTorch.
RunConfig::Compute compute_for(const RunRequest& request, const MachineFacts& machine, int ranks,
                               ConfigNotes& notes) {
  if (lacks_shapes_for_gpus(request)) {
    notes.emplace_back(
        "the layers are simulated on the GPUs, because a workload has no shapes of its layers");
  }
  const ComputeRequest& asked = requested_compute(request);
  const auto usual = runs_on_gpus(request) ? StreamPriority::kOwn : StreamPriority::kNormal;
  return {.mode = compute_mode_of(request),
          .accelerator = accelerator_of(request),
          .precision = precision_for(request, machine, ranks),
          .priority = asked.priority.value_or(usual),
          .convolutions = asked.convolutions,
          .simulated_compressors = asked.simulated_compressors.value_or(false),
          .compressor_costs = asked.compressor_costs,
          .host = host_for(request),
          .pace = asked.pace};
}

std::vector<RunConfig::Nccl> supported_sweep(const RunRequest& request, const GpuFacts& gpus,
                                             ConfigNotes& notes) {
  std::vector<RunConfig::Nccl> kept;
  std::string why;
  for (std::size_t i = 0; i < request.nccl_sweep.size(); ++i) {
    const auto lacked = std::ranges::find_if(gpus.unsupported_settings, [&](const auto& setting) {
      return setting.first == request.nccl_sweep[i];
    });
    if (lacked == gpus.unsupported_settings.end()) {
      kept.push_back(request.nccl_sweep[i]);
      continue;
    }
    why = lacked->second;
    notes.push_back(fmt::format("setting {} of 'nccl_sweep' is left out, because {}", i + 1, why));
  }
  if (!kept.empty() || why.empty()) return kept;
  throw UnsupportedError(
      fmt::format("{}: in 'nccl_sweep', {}: {}", request.source.string(), why, kLaterNcclRemedy));
}

// A link that is only for one host may still be dropped, when the ranks have met.
bool corrects_every_job(const RunConfig& config) {
  const bool may_lose_link = config.link && config.link->scope == LinkScope::kOneHost;
  return config.corrects_speed() && !may_lose_link;
}

// Such a job could reach its ratio only by another batch or a slower link.
void check_batches_on_real_link(const RunRequest& request) {
  const bool searches_batch =
      request.flags.link == LinkFlag::kReal && compute_mode_of(request) == ComputeMode::kGemm;
  for (const WorkloadConfig& job : request.workloads) {
    if (!searches_batch || !job.comm_ratio || job.batch_rule != BatchRule::kFixed) continue;
    throw InputError(
        "--link real never slows the link, so a ratio needs its own batch: leave out --batch, or "
        "--link real");
  }
}

void check_collective(const RunRequest& request) {
  const DeviceKind device = device_of(request);
  const std::string expected = collective_library(device);
  if (request.flags.device || request.collective.value_or(expected) == expected) return;
  throw InputError(fmt::format("{}: 'collective: {}' does not go with 'device: {}', expected {}",
                               request.source.string(), request.collective.value_or(expected),
                               name_of(device), expected));
}

}  // namespace

DeviceKind device_of(const RunRequest& request) {
  return request.flags.device.value_or(request.device.value_or(DeviceKind::kCpu));
}

bool is_for_one_gpu(const RunRequest& request) {
  const bool asks_for_all = request.flags.device || (request.ranks && request.ranks->is_all());
  return runs_on_gpus(request) && request.ranks_of_one_gpu > 0 && !asks_for_all;
}

const ComputeRequest& requested_compute(const RunRequest& request) {
  if (!runs_on_gpus(request) || !request.compute_on_gpus || lacks_shapes_for_gpus(request))
    return request.compute;
  return *request.compute_on_gpus;
}

ComputeMode compute_mode_of(const RunRequest& request) {
  const ComputeRequest& asked = requested_compute(request);
  if (asked.mode) return *asked.mode;
  const auto has_arithmetic = [](const WorkloadConfig& job) { return !job.arithmetic.empty(); };
  const bool asks_for_modeled_times = asked.accelerator || asked.simulated_compressors == true ||
                                      std::ranges::any_of(request.workloads, has_arithmetic);
  if (asks_for_modeled_times || !request.has_layer_shapes) return ComputeMode::kTimed;
  return runs_on_gpus(request) ? ComputeMode::kGemm : request.mode_on_cpus;
}

std::string accelerator_of(const RunRequest& request) {
  return requested_compute(request).accelerator.value_or(RunConfig::Compute().accelerator);
}

ResolvedConfig resolve_config(const RunRequest& request, const MachineFacts& machine,
                              const WorkloadFacts& workloads) {
  check_collective(request);
  check_batches_on_real_link(request);
  ConfigNotes notes;
  RunConfig config;
  copy_shared_keys(request, config);
  config.device = device_of(request);
  choose_ranks_and_network(request, machine, config, notes);
  config.compute = compute_for(request, machine, config.most_running_ranks(), notes);
  // On a single GPU's emulated link, a run skips these settings with any NCCL.
  if (machine.gpus && !config.emulates_peers())
    config.nccl_sweep = supported_sweep(request, *machine.gpus, notes);
  if (request.takes_enough_samples && corrects_every_job(config))
    config.iterations.max = std::max(kEnoughCorrectedSamples, config.iterations.block);
  config.nvtx = request.nvtx.value_or(RangeLevel::kOff);
  config.is_profiled = !request.nvtx && machine.is_under_profiler;

  config.grad_dtype = request.grad_dtype.value_or(workloads.grad_dtype);
  const auto& compressors =
      workloads.compressors.empty() ? request.compressors : workloads.compressors;
  if (!compressors.empty()) config.compressors = compressors;
  // `--compressor` may have replaced a compressor, and the stored config must be valid.
  std::erase_if(config.strategies_by_compressor, [&](const auto& pair) {
    return !std::ranges::contains(config.compressors, pair.first, &ChoiceConfig::id);
  });
  return {std::move(config), std::move(notes)};
}

RunConfig on_several_hosts(RunConfig config) {
  if (config.link && config.link->scope == LinkScope::kOneHost) config.link.reset();
  return config;
}

RunRequest request_to_repeat(const RunConfig& config) {
  RunRequest request;
  copy_shared_keys(config, request);
  request.compressors = config.compressors;
  request.grad_dtype = config.grad_dtype;
  request.device = config.device;
  request.ranks = RankChoice{config.ranks};
  request.processes = config.processes;
  request.names_placement = true;
  const RunConfig::Compute& compute = config.compute;
  request.compute = {.mode = compute.mode,
                     .accelerator = compute.accelerator,
                     .precision = compute.precision,
                     .priority = compute.priority,
                     .convolutions = compute.convolutions,
                     .simulated_compressors = compute.simulated_compressors,
                     .compressor_costs = compute.compressor_costs,
                     .host = compute.host,
                     .pace = compute.pace};
  // A config does not say whether "off" was chosen, so a profiler still gets its ranges.
  if (config.nvtx != RangeLevel::kOff) request.nvtx = config.nvtx;
  return request;
}

RunConfig run_config_from(const Node& root, const std::filesystem::path& source,
                          const ConfigVocabulary& vocabulary) {
  return resolve_config(run_request_from(root, source, vocabulary), {}).config;
}

RunConfig load_run_config(const std::filesystem::path& file, const ConfigVocabulary& vocabulary) {
  return run_config_from(parse_file(file, kConfigLimits), file, vocabulary);
}

}  // namespace mergewise
