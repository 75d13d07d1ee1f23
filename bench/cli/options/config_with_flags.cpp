// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/config_with_flags.hpp"

#include "bench/cli/commands.hpp"
#include "bench/cli/options/job_options.hpp"
#include "bench/cli/options/model_options.hpp"
#include "bench/cli/options/ratio_option.hpp"
#include "bench/config/config_keys.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/core/add_if_new.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/shipped_configs.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/strategies/dtype_option.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

SimulateConfig on_described_hardware(const Node& root, const std::filesystem::path& file,
                                     const JobFlags& flags, const ConfigVocabulary& words) {
  constexpr std::size_t kLongestName = 100;
  SimulateConfig config = config_without_hardware(root, file, words);
  const SimulateConfig described = hardware_of(flags);
  config.name = (config.name + "-" + described.name).substr(0, kLongestName);
  config.clusters = described.clusters;
  config.hardware = described.hardware;
  config.ranks = described.ranks;
  config.bandwidths_gbps = described.bandwidths_gbps;
  config.latencies_us = described.latencies_us;
  config.measured = described.measured;
  const auto names_gpu = [](const std::string& id) {
    return !load_cluster(id, clusters_directory()).accelerator.empty();
  };
  if (!described.accelerator_names.empty()) {
    config.accelerators = described.accelerators;
    config.accelerator_names = described.accelerator_names;
  } else if (std::ranges::any_of(described.clusters, names_gpu)) {
    // The config's first GPU remains for the other clusters.
    config.accelerators.resize(1);
    config.accelerator_names.clear();
  }
  config.flags = described.flags;
  config.flags.value().insert(JobInput::kBatch);
  config.ranks_clusters = true;
  // An entry of `fsdp` in a ranking does not say that the user trains with it.
  config.names_parallelism = true;
  return config;
}

// Keeps the jobs without a ratio. A model that has none runs once, at the batch of its ratios.
std::vector<WorkloadConfig> without_ratios(const std::vector<WorkloadConfig>& listed) {
  std::vector<WorkloadConfig> fixed = listed;
  std::erase_if(fixed, [](const WorkloadConfig& job) { return job.comm_ratio.has_value(); });
  std::vector<WorkloadConfig> jobs;
  for (WorkloadConfig job : listed) {
    if (job.comm_ratio && lists_model(fixed, job)) continue;
    job.comm_ratio.reset();
    add_if_new(jobs, job);
  }
  return jobs;
}

// Returns the batch that all jobs have, or 0.
std::int64_t common_batch(const std::vector<WorkloadConfig>& jobs) {
  const std::int64_t batch = jobs.front().batch;
  return std::ranges::count(jobs, batch, &WorkloadConfig::batch) == std::ssize(jobs) ? batch : 0;
}

bool changes_models(const JobFlags& flags) {
  const ModelFlags& model = flags.model;
  return !flags.batches.empty() || !model.arithmetic.empty() || model.image_size > 0 ||
         model.sequence_length > 0 || model.lora > 0;
}

void use_model_flags(JobFlags flags, SimulateConfig& config) {
  if (flags.models.empty() && !changes_models(flags)) return;
  if (flags.models.empty()) {
    flags.models = listed_models(config.workloads);
  } else if (!config.ranks_clusters) {
    config.name = name_with_models(config.name, flags.models);
  }
  if (config.uses_own_costs()) {
    throw InputError(fmt::format(
        "--model: {} has no clusters, and takes its costs from its profiles: leave one out",
        config.source.string()));
  }
  std::vector<WorkloadConfig> models = workloads_of(flags);
  const std::int64_t batch = common_batch(config.workloads);
  const bool takes_batch = config.ranks_clusters && flags.batches.empty() && batch > 0;
  if (takes_batch) {
    for (WorkloadConfig& model : models) detail::use_batch(model, batch);
  }
  print_notes(replace_models(config.workloads, models, takes_batch || !flags.batches.empty()));
}

// On a cluster, an entry that names no type would gather its weights in the arithmetic's. It must
// stay the entry that a run measures, so it gets the type that it has there.
void gather_as_in_a_run(std::vector<ChoiceConfig>& strategies) {
  for (const ChoiceConfig& entry : std::exchange(strategies, {})) {
    const auto strategy = make_strategy(entry.id);
    ChoiceConfig pinned = entry;
    pinned.options.set(detail::kParamDtype, std::string(name_of(DType::kFloat32)));
    const bool is_open =
        !entry.options.contains(detail::kParamDtype) &&
        std::ranges::contains(strategy->options(), detail::kParamDtype, &OptionSpec::name);
    const ChoiceConfig& kept =
        is_open && strategy->replay_obstacle(pinned.options).empty() ? pinned : entry;
    add_if_new(strategies, kept);
  }
}

void prepare_for_ranking(std::vector<ChoiceConfig>& strategies, const Node& root) {
  if (!keys_only_for(ConfigReader::kRun, root).empty()) gather_as_in_a_run(strategies);
  const ChoiceConfig baseline{kDdpBaseline, {}};
  if (!std::ranges::contains(strategies, baseline)) strategies.insert(strategies.begin(), baseline);
}

}  // namespace

SimulateConfig config_with_flags(const std::string& name, const JobFlags& flags,
                                 const StrategySelection& selection,
                                 const std::vector<double>& ratios,
                                 std::vector<StrategyCommand>& commands) {
  const FoundConfig found = find_config(name);
  print_notes(found.notes);
  const ConfigVocabulary words = simulation_vocabulary();
  const ConfigVocabulary with_own = selection.with_own_names(words);
  const Node root = parse_file(found.file, kConfigLimits);
  SimulateConfig config = flags.describes_hardware()
                              ? on_described_hardware(root, found.file, flags, with_own)
                              : simulate_config_from(root, found.file, with_own);
  std::vector<std::string> also_read;
  if (config.ranks_clusters || selection.narrows()) {
    use_strategies_by_compressor(config, with_own);
    also_read = {"strategies_by_compressor"};
  }
  if (!config.ranks_clusters && !found.is_shipped)
    print_notes(ignored_key_notes(ConfigReader::kSimulate, root, also_read));
  use_ratios_in_config(config.workloads, ratios, root);
  if (config.ranks_clusters && ratios.empty()) config.workloads = without_ratios(config.workloads);
  use_model_flags(flags, config);
  if (flags.config.measured != MeasuredSteps{} && config.workloads.size() > 1) {
    throw InputError(
        fmt::format("--step-ms, --compute-ms and --optimizer-ms are the times of one job, but "
                    "there are {}: name "
                    "yours with --model and --batch",
                    config.workloads.size()));
  }
  use_training_flags(flags, config);
  commands = selection.listed_commands(config.compressors, config.strategies,
                                       config.strategies_by_compressor);
  select_strategies(selection, words, config.strategies, config.strategies_by_compressor);
  if (config.ranks_clusters) {
    prepare_for_ranking(config.strategies, root);
    for (auto& [compressor, own] : config.strategies_by_compressor) prepare_for_ranking(own, root);
  }
  return config;
}

}  // namespace mergewise
