// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/job_flags.hpp"

#include "bench/cli/options/model_options.hpp"
#include "bench/cli/options/strategy_flags.hpp"
#include "bench/config/choices.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/strategies/registry.hpp"
#include "workloads/models/hugging_face.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <set>

namespace mergewise {
namespace {

// Without a network, more ranks than this are not taken for one machine.
constexpr int kMostGpusOfOneMachine = 16;
constexpr std::size_t kLongestJobName = 100;

// The config's own messages would send the user to a file that does not exist.
template <typename Value>
void check_flag(std::string_view flag, const std::vector<Value>& values, std::string_view example) {
  for (const Value& value : values) {
    const std::string text = fmt::format("{}", value);
    if (std::ranges::count(values, value) > 1) {
      throw InputError(fmt::format("{}: '{}' is given twice, expected once", flag, excerpt(text)));
    }
    if (flag == "--model" && is_hub_name(text)) continue;
    std::error_code unreadable;
    if (names_a_file(text) && !std::filesystem::exists(text, unreadable)) {
      throw InputError(fmt::format("{}: there is no file '{}', expected a file or an id such as {}",
                                   flag, excerpt(text, text.size()), example));
    }
  }
}

// Returns a name for the result's directory, such as "resnet50-aws_p4d-64".
std::string job_name(const JobFlags& flags) {
  std::vector<std::string> parts;
  for (const auto* ids : {&flags.models, &flags.config.clusters}) {
    for (const std::string& id : *ids) parts.push_back(short_name_of(id));
  }
  if (flags.model.lora > 0) parts.push_back(fmt::format("lora{}", flags.model.lora));
  if (flags.config.clusters.empty() && !flags.model.accelerator.empty()) {
    parts.push_back(
        std::filesystem::path(accelerator_id(flags.model.accelerator, accelerators_directory()))
            .stem()
            .string());
  }
  for (const double gbps : flags.config.bandwidths_gbps)
    parts.push_back(fmt::format("{}gbps", gbps));
  std::string name = fmt::format("{}-{}", join(parts, "-"), fmt::join(flags.config.ranks, "-"));
  std::replace_if(
      name.begin(), name.end(),
      [](char c) { return c != '-' && std::isalnum(static_cast<unsigned char>(c)) == 0; }, '_');
  return name.substr(0, kLongestJobName);
}

// Returns the size of a node where --gpus-per-node does not give it.
int implied_gpus_per_node(const JobFlags& flags) {
  if (!flags.nodes.empty() && !flags.config.ranks.empty())
    return std::max(flags.config.ranks[0] / flags.nodes[0], 1);
  if (flags.config.clusters.empty()) {
    const bool one_machine = flags.nodes.empty() && flags.config.bandwidths_gbps.empty() &&
                             flags.hardware.transport.empty();
    return one_machine ? std::min(std::ranges::max(flags.config.ranks), kMostGpusOfOneMachine) : 1;
  }
  std::set<int> sizes;
  for (const std::string& id : flags.config.clusters)
    sizes.insert(load_cluster(id, clusters_directory()).gpus_per_node);
  if (sizes.size() == 1) return *sizes.begin();
  throw InputError(
      "--nodes: these clusters differ in their GPUs per node, so give --ranks instead");
}

// Derives the ranks and the size of a node from those of their flags that were given.
void complete_layout(JobFlags& flags) {
  std::optional<int>& gpus = flags.hardware.gpus_per_node;
  if (flags.config.ranks.empty() && flags.nodes.empty()) {
    if (!gpus) {
      throw InputError(
          "--ranks is missing: give the number of GPUs, as in --ranks 64, or as in --nodes 8 "
          "--gpus-per-node 8");
    }
    flags.nodes = {1};
  }
  if (flags.nodes.empty() && !flags.config.clusters.empty()) return;
  if (!gpus) gpus = implied_gpus_per_node(flags);
  std::vector<int> ranks;
  for (const int nodes : flags.nodes) ranks.push_back(nodes * *gpus);
  if (flags.config.ranks.empty()) flags.config.ranks = ranks;
  if (!ranks.empty() && ranks != flags.config.ranks) {
    throw InputError(
        fmt::format("--ranks is {}, but --nodes {} with {} each make {}: leave one of them out",
                    fmt::join(flags.config.ranks, ","), fmt::join(flags.nodes, ","),
                    counted(*gpus, "GPU"), fmt::join(ranks, ",")));
  }
  const bool rate_is_fitted = flags.config.measured.step_ms && flags.config.ranks.front() > *gpus;
  if (flags.config.clusters.empty() && flags.config.bandwidths_gbps.empty() && !rate_is_fitted &&
      std::ranges::max(flags.config.ranks) > *gpus) {
    throw InputError(
        "--network-gbps is missing: several nodes need a network, so add a node's rate, such as "
        "--network-gbps 100, or a --cluster");
  }
}

bool has_option(const std::string& strategy, const std::string& name) {
  return std::ranges::contains(make_strategy(strategy)->options(), name, &OptionSpec::name);
}

// An option of DDP or FSDP states the user's setting, unless a strategy that --strategy names has
// it. Returns the strategy of that setting, or "".
std::string stated_by(const std::string& option, const std::vector<ChoiceConfig>& named) {
  if (std::ranges::any_of(named, [&](const auto& entry) { return has_option(entry.id, option); }))
    return "";
  if (has_option("fsdp", option)) return "fsdp";
  return has_option(kDdpBaseline, option) ? kDdpBaseline : "";
}

// The user's own setting takes the place of DDP's or FSDP's default among the strategies.
void set_strategies(const JobFlags& flags, const ConfigVocabulary& words, SimulateConfig& config) {
  std::vector<ChoiceConfig>& all = config.strategies;
  const bool takes_all = flags.strategies.empty() || names_all(flags.strategies);
  all = strategies_named(
      flags.strategies.empty() ? std::vector<std::string>{"all"} : flags.strategies, words);
  const std::vector<ChoiceConfig> named = takes_all ? std::vector<ChoiceConfig>() : all;
  std::map<std::string, std::vector<std::string>> by_setting;
  for (const std::string& assignment : flags.options) {
    const std::string name = parse_strategy_options({assignment}).values().begin()->first;
    by_setting[stated_by(name, named)].push_back(assignment);
  }
  std::map<std::string, std::vector<ChoiceConfig>> own;
  for (const auto& [id, assignments] : by_setting) {
    if (id.empty()) continue;
    use_options({&(own[id] = {{id, {}}})}, assignments);
  }
  if (all.size() == 1 && all[0].id == kDdpBaseline && own.contains("fsdp")) {
    for (ChoiceConfig& entry : own.at("fsdp")) {
      config.checkpointing = config.checkpointing || entry.options.is_word("checkpointing", "true");
      entry.options.erase("checkpointing");
    }
    if (own.at("fsdp").front().options.values().empty()) own.erase("fsdp");
    // The user has named DDP, which the remaining entries of `fsdp` would hide.
    config.names_parallelism = true;
  }
  use_options({&all}, by_setting[""]);
  std::erase_if(all, [&](const ChoiceConfig& strategy) { return own.contains(strategy.id); });
  std::ranges::stable_partition(all, [](const ChoiceConfig& entry) {
    return entry.options.values().empty() || (entry.id != kDdpBaseline && entry.id != "fsdp");
  });
  for (const auto& [id, entries] : own) all.append_range(entries);
}

std::string id_or_path(const std::string& word, const char* kind,
                       const std::vector<std::string>& ids) {
  return names_a_file(word) ? std::filesystem::absolute(word).lexically_normal().string()
                            : one_of(word, kind, ids);
}

std::set<JobInput> given_flags(const JobFlags& flags) {
  std::set<JobInput> given;
  const auto add = [&](JobInput input, bool has_flag) {
    if (has_flag) given.insert(input);
  };
  add(JobInput::kBatch, !flags.batches.empty());
  add(JobInput::kSequenceLength, flags.model.sequence_length > 0);
  add(JobInput::kImageSize, flags.model.image_size > 0);
  add(JobInput::kAccumulation, flags.model.accumulation > 0);
  add(JobInput::kGpu, !flags.model.accelerator.empty());
  add(JobInput::kArithmetic, !flags.model.arithmetic.empty());
  add(JobInput::kGradDtype, flags.model.grad_dtype.has_value());
  add(JobInput::kCluster, !flags.config.clusters.empty());
  add(JobInput::kRanks, !flags.config.ranks.empty());
  add(JobInput::kNodes, !flags.nodes.empty());
  add(JobInput::kGpusPerNode, flags.hardware.gpus_per_node.has_value());
  add(JobInput::kNodeGbps, flags.hardware.node_gbps.has_value());
  add(JobInput::kNetworkLatency, !flags.config.latencies_us.empty());
  return given;
}

}  // namespace

bool JobFlags::describes_hardware() const {
  return !model.accelerator.empty() || !nodes.empty() || hardware != HardwareConfig{} ||
         !config.clusters.empty() || !config.ranks.empty() || !config.bandwidths_gbps.empty() ||
         !config.latencies_us.empty() || config.measured != MeasuredSteps{};
}

bool JobFlags::empty() const {
  return !describes_hardware() && models.empty() && batches.empty() && model == ModelFlags{} &&
         strategies.empty() && options.empty() && config.memory == MemoryConfig{} &&
         !config.checkpointing;
}

std::vector<WorkloadConfig> workloads_of(const JobFlags& flags) {
  return each_model_and_batch({flags.models, flags.batches}, [&](const auto& model, auto batch) {
    ModelFlags one = flags.model;
    one.batch = batch;
    return workload_of(model, one);
  });
}

void use_gpu(const std::string& gpu, SimulateConfig& config) {
  check_flag("--gpu", std::vector{gpu}, "h100");
  config.accelerator_names = {gpu};
  config.accelerators = {id_or_path(accelerator_id(gpu, accelerators_directory()), "accelerator",
                                    accelerator_ids(accelerators_directory()))};
}

SimulateConfig hardware_of(JobFlags flags) {
  SimulateConfig& config = flags.config;
  config.flags = given_flags(flags);
  check_flag("--model", flags.models, "resnet50");
  check_flag("--cluster", config.clusters, "h100_nvlink");
  check_flag("--ranks", config.ranks, "64");
  check_flag("--nodes", flags.nodes, "2");
  check_flag("--network-gbps", config.bandwidths_gbps, "100");
  check_flag("--network-latency-us", config.latencies_us, "50");
  if (!config.latencies_us.empty()) flags.hardware.network_latency_us = config.latencies_us.front();
  if (config.clusters.empty() && flags.model.accelerator.empty() &&
      config.bandwidths_gbps.empty() && flags.nodes.empty() && flags.hardware == HardwareConfig{}) {
    throw InputError(
        "--gpu or --cluster is missing: name the hardware, as in --gpu a100 --ranks 8, or as in "
        "--cluster h100_nvlink");
  }
  complete_layout(flags);
  if (std::ranges::max(config.ranks) > detail::kMaxRanks)
    throw InputError(fmt::format("--nodes: they have {} GPUs, expected at most {}",
                                 std::ranges::max(config.ranks), detail::kMaxRanks));
  const ConfigVocabulary words = simulation_vocabulary();
  config.name = job_name(flags);
  if (!flags.model.accelerator.empty()) use_gpu(flags.model.accelerator, config);
  for (std::string& id : config.clusters) id = id_or_path(id, "cluster", words.clusters);
  if (config.latencies_us.size() == 1) config.latencies_us.clear();
  if (flags.hardware != HardwareConfig{}) config.hardware = flags.hardware;
  check(config.measured);
  return config;
}

NamedNetworks checked_networks(NamedNetworks networks) {
  check_flag("--cluster", networks.clusters, "ethernet_10g");
  check_flag("--network-gbps", networks.bandwidths_gbps, "100");
  check_flag("--network-latency-us", networks.latencies_us, "50");
  const std::vector<std::string> ids = vocabulary().clusters;
  for (std::string& id : networks.clusters) id = id_or_path(id, "cluster", ids);
  return networks;
}

void use_training_flags(const JobFlags& flags, SimulateConfig& config) {
  if (flags.model.accumulation > 0) config.accumulation = flags.model.accumulation;
  if (flags.model.grad_dtype) config.grad_dtype = name_of(*flags.model.grad_dtype);
  if (flags.config.checkpointing) config.checkpointing = true;
  const MemoryConfig& memory = flags.config.memory;
  if (memory.loss) config.memory.loss = memory.loss;
  if (memory.attention) config.memory.attention = memory.attention;
  if (memory.weight_dtype) config.memory.weight_dtype = memory.weight_dtype;
  if (memory.gpu_bytes) config.memory.gpu_bytes = memory.gpu_bytes;
  if (memory.frozen_bits) config.memory.frozen_bits = memory.frozen_bits;
}

SimulateConfig config_of(const JobFlags& flags) {
  if (flags.models.empty())
    throw InputError("--model is missing: add one such as --model resnet50");
  SimulateConfig config = hardware_of(flags);
  config.source = "command line";
  config.workloads = workloads_of(flags);
  set_strategies(flags, simulation_vocabulary(), config);
  use_training_flags(flags, config);
  check_case_count(config);
  return config;
}

}  // namespace mergewise
