// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/run_source.hpp"

#include "bench/cli/options/compressor_option.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/link_option.hpp"
#include "bench/cli/options/ratio_option.hpp"
#include "bench/cli/options/strategy_flags.hpp"
#include "bench/cli/options/strategy_selection.hpp"
#include "bench/config/config_keys.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/shipped_configs.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/measure/repeat/added_strategies.hpp"
#include "bench/runtime/nvtx/nvtx.hpp"
#include "bench/runtime/nvtx/ranges.hpp"
#include "bench/tools/advice/stored/stored_result.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

StrategySelection selection_of(const RunArguments& arguments) {
  return {arguments.strategies, arguments.options, arguments.caps, arguments.own.parsed()};
}

RunSource from_result(const RunArguments& arguments, const std::filesystem::path& file) {
  StoredRun stored = load_stored_run(file);
  if (!arguments.compressors.empty() || !arguments.link.empty() || arguments.model.grad_dtype ||
      !arguments.ratios.empty() ||
      (!arguments.device.empty() && arguments.device != stored.config.device)) {
    throw InputError(
        fmt::format("{} is repeated as it was measured: leave out --compressor, "
                    "--comm-ratio, --link, --device and --grad-dtype, or run its config",
                    file.string()));
  }
  if (!arguments.options.empty() || !arguments.caps.empty() || !arguments.rank.swept.empty() ||
      !arguments.model.arithmetic.empty() ||
      !workloads_of(arguments.model, arguments.lists).empty()) {
    throw InputError(
        fmt::format("{} is repeated as it was measured: leave out the flags for a model, --option, "
                    "--bucket-cap-mb and a list of --ranks, or run its config",
                    file.string()));
  }
  add_strategies(stored, strategies_named(selection_of(arguments).built_in_names(), vocabulary()),
                 names_all(arguments.strategies));
  RunSource source{.config = stored.config, .notes = stored.notes, .takes_all_ranks = false};
  source.owner = owner_of_stored(stored.config.name);
  source.stored = std::move(stored);
  return source;
}

std::vector<std::string> model_words(const RunArguments& arguments) {
  return arguments.model.file.empty() ? arguments.lists.models : std::vector{arguments.model.file};
}

void use_models(const RunArguments& arguments, RunSource& source) {
  const ModelOptions& flags = arguments.model;
  if (!flags.arithmetic.empty() && flags.accelerator.empty())
    throw InputError(
        "--arithmetic beside a config chooses modeled layer times: add --gpu, or set "
        "`compute.precision` in the config");
  const std::vector<WorkloadConfig> models = workloads_of(flags, arguments.lists);
  if (models.empty()) return;
  RunConfig& config = source.config;
  std::ranges::move(replace_models(config.workloads, models, !arguments.lists.batches.empty()),
                    std::back_inserter(source.notes));
  config.name = name_with_models(config.name, model_words(arguments));
  source.owner = JobOwner::kUser;
  if (flags.accumulation > 0) config.accumulation = flags.accumulation;
  if (!flags.accelerator.empty()) {
    config.compute.accelerator = flags.accelerator;
    config.compute_on_gpus.reset();
    source.names_compute = true;
  } else if (config.compute.mode == "gemm" && !have_layer_shapes(models)) {
    source.notes.emplace_back("the layers are simulated, because a model has no shapes of them");
  } else {
    return;
  }
  config.compute.mode = "timed";
  config.compute.precision = RunConfig::Compute().precision;
}

RunSource from_file(const RunArguments& arguments) {
  const FoundConfig found = find_config(arguments.config);
  if (const auto result = as_result_file(found.file)) return from_result(arguments, *result);
  const Node root = parse_file(found.file, kConfigLimits);
  const auto compute = root.find("compute");
  RunSource source{run_config_from(root, found.file, vocabulary()),
                   found.notes,
                   {root.find("compressors").has_value(), false,
                    root.find("grad_dtype").has_value(), names_all_strategies(root)},
                   names_all_ranks(root),
                   compute || root.find("compute_on_gpus"),
                   compute && compute->find("precision")};
  source.names_nvtx = root.find("nvtx").has_value();
  if (found.is_shipped) source.owner = JobOwner::kMergewise;
  std::ranges::move(ignored_key_notes(ConfigReader::kRun, root), std::back_inserter(source.notes));
  // The config keeps only the id of the GPU whose layer times stand in.
  const auto gpu = compute ? compute->find("accelerator") : std::nullopt;
  if (gpu && arguments.model.accelerator.empty())
    std::ranges::move(gpu_name_notes(gpu->text(), false), std::back_inserter(source.notes));
  if (const auto link = parse_link(arguments.link)) {
    check_link_suits_device(arguments.device.empty() ? source.config.device : arguments.device,
                            arguments.link);
    source.config.link = {link->a_us, link->gbps};
  }
  source.lacks_ranks = !root.find("ranks") && !emulates_ranks(source.config);
  use_ratios_in_config(source.config.workloads, arguments.ratios, root);
  use_models(arguments, source);
  return source;
}

RunSource from_flags(const RunArguments& arguments) {
  std::vector<WorkloadConfig> workloads = workloads_of(arguments.model, arguments.lists);
  if (workloads.empty())
    throw InputError(
        "CONFIG is required, or else a model, as in --model resnet50 --batch 32 --ranks 2");
  workloads = with_ratios(workloads, arguments.ratios, !arguments.lists.batches.empty());
  RunConfig config =
      measuring_config(arguments.model, std::move(workloads),
                       arguments.device.empty() ? "cpu" : arguments.device, arguments.link);
  config.name = name_with_models("", model_words(arguments));
  config.source = "command line";
  config.strategies = strategies_named({"wfbp", "single", "ddp", "tuned", "mg_wfbp", "optimal",
                                        "robust", "priority", "deferred_gather"},
                                       vocabulary());
  config.iterations.max = 40;
  config.budget_ns = parse_duration("15m");
  if (is_gpu(config.device) && config.compute.mode == "gemm")
    config.compute.precision =
        arguments.model.arithmetic.empty() ? "mixed" : arguments.model.arithmetic;
  return {config};
}

void choose_strategies(const RunArguments& arguments, RunSource& source) {
  RunConfig& config = source.config;
  StrategySelection selection = selection_of(arguments);
  if (source.stored) selection.names.clear();  // They were added to the result's.
  if (selection.narrows()) source.named.all_strategies = names_all(selection.names);
  select_strategies(selection, vocabulary(), config.strategies, config.strategies_by_compressor);
  std::ranges::move(notes_on_options(arguments.options), std::back_inserter(source.notes));
}

void choose_ranges(const RunArguments& arguments, RunSource& source) {
  RunConfig& config = source.config;
  if (!arguments.nvtx.empty()) config.nvtx = arguments.nvtx;
  const bool is_chosen = source.names_nvtx || !arguments.nvtx.empty() || config.nvtx != "off";
  config.is_profiled = !is_chosen && nvtx::built_in() && is_under_nsight_systems();
}

}  // namespace

RunSource source_of(const RunArguments& arguments) {
  RunSource source = arguments.config.empty() ? from_flags(arguments) : from_file(arguments);
  RunConfig& config = source.config;
  source.named.compressors = source.named.compressors || !arguments.compressors.empty();
  source.named.all_compressors = names_all(arguments.compressors);
  source.named.grad_dtype = source.named.grad_dtype || arguments.model.grad_dtype;
  choose_strategies(arguments, source);
  if (arguments.samples) {
    config.iterations.max = *arguments.samples;
    config.iterations.block = std::min(config.iterations.block, *arguments.samples);
  }
  if (!arguments.rank.swept.empty()) {
    config.ranks = arguments.rank.swept;
    source.takes_all_ranks = source.lacks_ranks = false;
  }
  if (!arguments.budget.empty()) config.budget_ns = parse_duration(arguments.budget);
  if (!arguments.compressors.empty())
    config.compressors = parse_compressors(arguments.compressors, config.compressors);
  if (arguments.model.grad_dtype) config.grad_dtype = *arguments.model.grad_dtype;
  choose_ranges(arguments, source);
  check_case_count(config);
  (void)range_level(config.nvtx);  // throws here, before any rank is started
  return source;
}

}  // namespace mergewise
