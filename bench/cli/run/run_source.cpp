// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/run_source.hpp"

#include "bench/cli/options/compressor_option.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/network_options.hpp"
#include "bench/cli/options/ratio_option.hpp"
#include "bench/cli/options/strategy_flags.hpp"
#include "bench/cli/options/strategy_selection.hpp"
#include "bench/config/choices.hpp"
#include "bench/config/config_keys.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/config/resolve_config.hpp"
#include "bench/core/add_if_new.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/profile_cases.hpp"
#include "bench/loaders/shipped_configs.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/measure/repeat/added_strategies.hpp"
#include "bench/result/result_reader.hpp"
#include "bench/runtime/nvtx/ranges.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

// The request names these options, so the rows and a repeated run have them as if they were typed.
void use_replay_options(std::vector<ChoiceConfig>& strategies, std::vector<std::string>& notes) {
  for (const ChoiceConfig& given : std::exchange(strategies, {})) {
    const ChoiceConfig replayed = with_replay_options(given);
    if (replayed != given) {
      add_if_new(
          notes,
          fmt::format("a run cannot follow the default schedule of {}, so it measures the one "
                      "without stalls (docs/sharding.md): `mergewise simulate --model` predicts "
                      "the default",
                      given.id));
    }
    add_if_new(strategies, replayed);
  }
}

StrategySelection selection_of(const RunArguments& arguments) {
  return {arguments.strategies, arguments.options, arguments.caps, arguments.own.parsed()};
}

RunSource from_result(const RunArguments& arguments, const std::filesystem::path& file) {
  StoredRun stored = load_stored_run(file);
  if (!arguments.compressors.empty() || !arguments.link.empty() || arguments.model.grad_dtype ||
      !arguments.ratios.empty() || arguments.networks != NamedNetworks() ||
      (!arguments.device.empty() && device_kind(arguments.device) != stored.config.device)) {
    throw InputError(
        fmt::format("{} is repeated as it was measured: leave out --compressor, "
                    "--comm-ratio, --link, the flags for networks, --device and --grad-dtype, or "
                    "run its config",
                    file.string()));
  }
  if (!arguments.options.empty() || !arguments.caps.empty() || !arguments.rank.swept.empty() ||
      !arguments.model.arithmetic.empty() || arguments.model.host ||
      !workloads_of(arguments.model, arguments.lists).empty()) {
    throw InputError(
        fmt::format("{} is repeated as it was measured: leave out the flags for a model, --option, "
                    "--bucket-cap-mb and a list of --ranks, or run its config",
                    file.string()));
  }
  auto added = strategies_named(selection_of(arguments).built_in_names(), vocabulary());
  use_replay_options(added, stored.notes);
  add_strategies(stored, added, names_all(arguments.strategies));
  RunSource source{.request = request_to_repeat(stored.config), .notes = stored.notes};
  source.owner = owner_of_stored(stored.config.name);
  source.stored = std::move(stored);
  return source;
}

std::vector<std::string> model_words(const RunArguments& arguments) {
  return arguments.model.file.empty() ? arguments.lists.models : std::vector{arguments.model.file};
}

// No machine has a GPU's layers beside another device's compressors.
void use_gpu_flag(const std::string& gpu, RunRequest& request) {
  request.compute.accelerator = gpu;
  request.compute_on_gpus.reset();
  request.compute.mode = ComputeMode::kTimed;
  request.compute.precision.reset();
  request.compute.simulated_compressors = request.compute.simulated_compressors.value_or(true);
}

// Without --model, the flags for a model apply to each one of the config.
void use_models(const RunArguments& arguments, RunSource& source) {
  RunRequest& request = source.request;
  ModelOptions flags = arguments.model;
  if (flags.accumulation > 0) request.accumulation = std::exchange(flags.accumulation, 0);
  if (!flags.accelerator.empty()) use_gpu_flag(flags.accelerator, request);
  if (!flags.arithmetic.empty() && compute_mode_of(request) == ComputeMode::kGemm) {
    request.flags.arithmetic =
        mode_from<Precision>(std::exchange(flags.arithmetic, {}), "arithmetic");
  } else if (!flags.arithmetic.empty()) {
    flags.accelerator = accelerator_of(request);
  }
  ModelLists lists = arguments.lists;
  const bool names_models = !model_words(arguments).empty();
  const bool changes_models = !lists.batches.empty() || !flags.accelerator.empty() ||
                              flags.image_size > 0 || flags.sequence_length > 0 || flags.lora > 0;
  if (!names_models && !changes_models) return;
  if (!names_models) lists.models = listed_models(request.workloads);
  const std::vector<WorkloadConfig> models = workloads_of(flags, lists);
  source.notes.append_range(replace_models(request.workloads, models, !lists.batches.empty()));
  request.name = name_with_models(request.name, model_words(arguments));
  if (names_models) source.owner = JobOwner::kUser;
  if (!arguments.model.accelerator.empty()) use_batches_of(DeviceKind::kCuda, request.workloads);
  if (request.compute.mode == ComputeMode::kGemm && !have_layer_shapes(models)) {
    source.notes.emplace_back("the layers are simulated, because a model has no shapes of them");
    request.compute.mode = ComputeMode::kTimed;
    request.compute.precision.reset();
  }
}

void use_rank_flags(const RankArguments& arguments, RunFlags& flags) {
  flags.ranks = arguments.ranks;
  flags.swept_ranks = arguments.swept;
}

RunSource from_file(const RunArguments& arguments) {
  const FoundConfig found = find_config(arguments.config);
  if (const auto result = as_result_file(found.file)) return from_result(arguments, *result);
  const Node root = parse_file(found.file, kConfigLimits);
  const auto compute = root.find("compute");
  RunSource source{.request = run_request_from(
                       root, found.file, selection_of(arguments).with_own_names(vocabulary())),
                   .notes = found.notes};
  RunRequest& request = source.request;
  if (!arguments.device.empty()) request.flags.device = device_kind(arguments.device);
  request.flags.host = arguments.model.host;
  use_rank_flags(arguments.rank, request.flags);
  if (found.is_shipped) {
    source.owner = JobOwner::kMergewise;
  } else {
    source.ignored_key_notes = ignored_key_notes(ConfigReader::kRun, root);
  }
  // The config keeps only the id of the GPU whose layer times stand in.
  const auto gpu = compute ? compute->find("accelerator") : std::nullopt;
  if (gpu && arguments.model.accelerator.empty())
    std::ranges::move(gpu_name_notes(gpu->text(), false), std::back_inserter(source.notes));
  use_network_flags(arguments.link, arguments.networks, request);
  use_ratios_in_config(request.workloads, arguments.ratios, root);
  use_models(arguments, source);
  // No default on CPUs depends on the shapes, so model files are read only once there.
  if (is_gpu(device_of(request))) request.has_layer_shapes = have_layer_shapes(request.workloads);
  return source;
}

RunSource from_flags(const RunArguments& arguments) {
  std::vector<WorkloadConfig> workloads = workloads_of(arguments.model, arguments.lists);
  if (workloads.empty())
    throw InputError(
        "CONFIG is required, or else a model, as in --model resnet50 --batch 32 --ranks 2");
  workloads = with_ratios(workloads, arguments.ratios, !arguments.lists.batches.empty());
  RunRequest request =
      measuring_request(arguments.model, std::move(workloads), device_kind(arguments.device), "");
  if (!arguments.model.accelerator.empty()) use_gpu_flag(arguments.model.accelerator, request);
  request.name = name_with_models("", model_words(arguments));
  request.strategies = strategies_named({"wfbp", "single", "ddp", "tuned", "mg_wfbp", "optimal",
                                         "robust", "priority", "deferred_gather"},
                                        vocabulary());
  request.iterations.max = 40;
  request.budget_ns = parse_duration("15m");
  use_rank_flags(arguments.rank, request.flags);
  use_network_flags(arguments.link, arguments.networks, request);
  return {.request = std::move(request)};
}

void choose_strategies(const RunArguments& arguments, RunSource& source) {
  RunRequest& request = source.request;
  StrategySelection selection = selection_of(arguments);
  selection.commands = arguments.own.parsed(request.deadline_ns);
  source.commands = selection.listed_commands(request.compressors, request.strategies,
                                              request.strategies_by_compressor);
  if (source.stored) selection.names.clear();  // They were added to the result's.
  if (selection.narrows()) request.all_strategies = names_all(selection.names);
  select_strategies(selection, vocabulary(), request.strategies, request.strategies_by_compressor);
  use_replay_options(request.strategies, source.notes);
  for (auto& [compressor, strategies] : request.strategies_by_compressor)
    use_replay_options(strategies, source.notes);
  std::ranges::move(notes_on_options(arguments.options), std::back_inserter(source.notes));
}

void choose_limits(const RunArguments& arguments, RunRequest& request) {
  if (arguments.samples || !arguments.uses_limits) request.takes_enough_samples = false;
  if (arguments.samples) {
    request.iterations.max = *arguments.samples;
    request.iterations.block = std::min(request.iterations.block, *arguments.samples);
  }
  if (!arguments.budget.empty()) request.budget_ns = parse_duration(arguments.budget);
  if (!arguments.rank.timeout.empty()) request.deadline_ns = parse_duration(arguments.rank.timeout);
  if (arguments.uses_limits) return;
  request.budget_ns = 0;
  request.iterations = {.block = request.iterations.block};
}

}  // namespace

RunSource source_of(const RunArguments& arguments) {
  RunSource source = arguments.config.empty() ? from_flags(arguments) : from_file(arguments);
  RunRequest& request = source.request;
  choose_limits(arguments, request);
  if (!arguments.compressors.empty())
    request.compressors = parse_compressors(arguments.compressors, request.compressors);
  request.all_compressors = names_all(arguments.compressors);
  choose_strategies(arguments, source);
  if (arguments.model.grad_dtype) request.grad_dtype = arguments.model.grad_dtype;
  if (!arguments.nvtx.empty()) request.nvtx = mode_from<RangeLevel>(arguments.nvtx, "NVTX level");
  if (request.nvtx) check_ranges_built_in(*request.nvtx);
  return source;
}

}  // namespace mergewise
