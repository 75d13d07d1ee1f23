// SPDX-License-Identifier: Apache-2.0
#include "bench/config/simulate_config.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/config_keys.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/config/resolve_config.hpp"

#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

constexpr double kMaxSimulatedCases = 200'000;
// A cluster description has the same limits.
constexpr double kMinGbps = 1e-6;
constexpr double kMaxGbps = 1e9;
constexpr int kMaxAccumulation = 1'000'000;

std::size_t count_models(const SimulateConfig& config) {
  return static_cast<std::size_t>(std::ranges::count_if(
      config.workloads, [](const WorkloadConfig& workload) { return !workload.model.empty(); }));
}

void read_accelerators(const Node& root, const std::filesystem::path& directory,
                       const ConfigVocabulary& vocabulary, SimulateConfig& config) {
  const auto node = root.find("accelerators");
  if (!node) return;
  config.accelerators = detail::read_distinct(*node, "accelerator", [&](const Node& entry) {
    return detail::read_accelerator(entry, vocabulary, directory);
  });
  for (const Node& name : node->as_list()) config.accelerator_names.push_back(name.text());
  if (count_models(config) > 0) return;
  if (config.accelerators.size() > 1) {
    node->fail(
        "no workload here is a model, so the accelerator only gives the memory and the costs of "
        "compression: "
        "expected a single one");
  }
}

HardwareConfig read_hardware(const Node& node, std::vector<double>& latencies_us) {
  node.allow_keys({"gpus_per_node", "node_gbps", "network_latency_us", "transport", "node_link"});
  HardwareConfig hardware;
  if (const auto gpus = node.find("gpus_per_node")) {
    hardware.gpus_per_node = detail::small_integer(*gpus, 1, 4096);
  }
  if (const auto gbps = node.find("node_gbps"))
    hardware.node_gbps = gbps->as_number(kMinGbps, kMaxGbps);
  if (const auto latency = node.find("network_latency_us")) {
    const auto read = [](const Node& entry) { return entry.as_number(0, 1e9); };
    const auto all = latency->is_list() ? detail::read_distinct(*latency, "latency", read)
                                        : std::vector{read(*latency)};
    hardware.network_latency_us = all.front();
    if (all.size() > 1) latencies_us = all;
  }
  if (const auto kind = node.find("transport"))
    hardware.transport = one_of(*kind, "transport", transport_names());
  if (const auto kind = node.find("node_link"))
    hardware.node_link = one_of(*kind, "node_link", node_link_names());
  return hardware;
}

MeasuredSteps read_measured_steps(const Node& node) {
  node.allow_keys({"compute_ms", "step_ms", "optimizer_ms"});
  MeasuredSteps measured;
  if (const auto time = node.find("compute_ms")) measured.compute_ms = time->as_number(1e-3, 1e9);
  if (const auto time = node.find("step_ms")) measured.step_ms = time->as_number(1e-3, 1e9);
  if (const auto time = node.find("optimizer_ms")) measured.optimizer_ms = time->as_number(0, 1e9);
  return detail::with_location(node, "", [&] {
    check(measured);
    return measured;
  });
}

void reject_keys_of_clusters(const Node& root) {
  for (const std::string_view key : {"simulated_ranks", "bandwidths_gbps", "measured"}) {
    if (const auto node = root.find(key))
      node->fail(fmt::format("`{}` goes with `clusters`, which is missing here", key));
  }
}

void read_clusters_and_ranks(const Node& root, const std::filesystem::path& directory,
                             const ConfigVocabulary& vocabulary, SimulateConfig& config) {
  if (const auto node = root.find("clusters")) {
    config.clusters = detail::read_distinct(*node, "cluster", [&](const Node& entry) {
      return detail::id_or_file(entry, "cluster", vocabulary.clusters, directory);
    });
  }
  if (const auto node = root.find("hardware"))
    config.hardware = read_hardware(*node, config.latencies_us);
  if (!config.uses_own_costs()) {
    if (const auto node = root.find("measured")) config.measured = read_measured_steps(*node);
    const auto own_ranks = root.find("simulated_ranks");
    config.ranks = detail::read_ranks(own_ranks ? *own_ranks : root.at("ranks"));
    if (const auto bandwidths = root.find("bandwidths_gbps")) {
      config.bandwidths_gbps = detail::read_distinct(
          *bandwidths, "bandwidth",
          [](const Node& entry) { return entry.as_number(kMinGbps, kMaxGbps); });
    }
    return;
  }
  if (const auto ranks = root.find("ranks");
      ranks && keys_only_for(ConfigReader::kRun, root).empty())
    ranks->fail("`ranks` goes with `clusters`, which is missing here");
  reject_keys_of_clusters(root);
  const Node workloads = root.at("workloads");
  for (std::size_t i = 0; i < config.workloads.size(); ++i) {
    if (!config.workloads[i].profile.empty()) continue;
    workloads.as_list()[detail::entry_of_workload(workloads, i)].fail(
        "without `clusters` only a profile has costs of collectives: expected `clusters`, for "
        "example [ethernet_10g]");
  }
}

void read_costs(const Node& root, const ConfigVocabulary& vocabulary, SimulateConfig& config) {
  config.compressor_costs = root.find("compressor_costs");
  if (config.compressor_costs) {
    std::vector<std::string> ids;
    for (const auto& [id, options] : vocabulary.compressors) {
      if (id != "none") ids.push_back(id);
    }
    for (const auto& [id, cost] : config.compressor_costs->as_map()) {
      (void)one_of(id, "compressor", ids);
    }
  }
  config.pack = root.find("pack");
  config.unpack = root.find("unpack");
  config.update = root.find("update");
}

// Real layers are predicted with a GPU's times, so their run is the one on GPUs. A link that only
// stands in for a missing network applies, since no other is known.
RunConfig predicted_run(RunRequest request) {
  const bool has_real_layers = compute_mode_of(request) == ComputeMode::kGemm;
  if (has_real_layers && request.flags.device == DeviceKind::kCpu) {
    throw InputError(
        "--device cpu: real layers can be predicted only for a GPU, so leave out that flag");
  }
  if (request.link && request.link->scope != LinkScope::kEverywhere) {
    request.link->scope = LinkScope::kEverywhere;
    if (request.flags.device) request.device = std::exchange(request.flags.device, std::nullopt);
    request.collective.reset();
  }
  const bool implies_one_gpu =
      request.ranks_of_one_gpu > 0 && !request.device && !request.flags.device;
  if (has_real_layers || implies_one_gpu) {
    request.device = DeviceKind::kCuda;
    request.collective.reset();
  }
  if (!request.flags.swept_ranks.empty()) request.ranks_of_one_gpu = 0;
  request.nccl_sweep.clear();
  return resolve_config(request, {}).config;
}

// Reads the keys that a run lacks, but not those of the hardware. The workloads must be set.
void read_own_keys(const Node& root, const ConfigVocabulary& vocabulary, SimulateConfig& config) {
  config.root = root;
  read_accelerators(root, std::filesystem::absolute(config.source).parent_path(), vocabulary,
                    config);
  read_costs(root, vocabulary, config);
  if (const auto node = root.find("memory")) config.memory = read_memory_config(*node);
  if (const auto node = root.find("checkpointing")) config.checkpointing = node->as_bool();
  if (const auto node = root.find("parallelism")) {
    config.names_parallelism = true;
    if (one_of(*node, "parallelism", {"ddp", "fsdp"}) == "fsdp")
      config.parallelism = DataParallelism::kFsdp;
  }
}

// Reads all keys but those of the hardware.
SimulateConfig read_jobs(const Node& root, const std::filesystem::path& source,
                         const ConfigVocabulary& vocabulary) {
  const std::filesystem::path directory = std::filesystem::absolute(source).parent_path();
  SimulateConfig config;
  config.source = source;
  config.name = detail::read_name(root.at("name"));
  config.workloads = detail::read_workloads(root.at("workloads"), directory, vocabulary);
  config.strategies = detail::read_strategies(root.at("strategies"), directory, vocabulary);
  if (const auto node = root.find("compressors")) {
    config.compressors = detail::read_compressors(*node, vocabulary);
  }
  read_own_keys(root, vocabulary, config);
  config.ratio_rule = detail::read_ratio_rule(root);
  if (const auto node = root.find("grad_dtype")) {
    config.grad_dtype = one_of(*node, "grad_dtype", {"fp32", "fp16", "bf16"});
  }
  if (const auto node = root.find("accumulation")) {
    config.accumulation = detail::small_integer(*node, 1, kMaxAccumulation);
  }
  return config;
}

}  // namespace

SimulateConfig config_without_hardware(const Node& root, const std::filesystem::path& source,
                                       const ConfigVocabulary& vocabulary) {
  const bool also_runs = root.is_map() && !keys_only_for(ConfigReader::kRun, root).empty();
  check_config_keys(also_runs ? ConfigReader::kRun : ConfigReader::kSimulate, root);
  SimulateConfig config = read_jobs(root, source, vocabulary);
  use_batches_of(DeviceKind::kCuda, config.workloads);
  if (also_runs && config.accelerator_names.empty())
    config.accelerators = {
        predicted_run(run_settings_from(root, source, vocabulary)).compute.accelerator};
  config.ratio_rule = {.of_compressed = config.ratio_rule.of_compressed};
  // The compressors cost what they would in a run on GPUs.
  const auto compute = root.find(root.find("compute_on_gpus") ? "compute_on_gpus" : "compute");
  if (compute && !config.compressor_costs)
    config.compressor_costs = compute->find("compressor_costs");
  return config;
}

void use_networks(SimulateConfig& config, const NamedNetworks& networks) {
  config.clusters = networks.clusters;
  config.bandwidths_gbps = networks.bandwidths_gbps;
  const std::vector<double>& latencies = networks.latencies_us;
  if (networks.clusters.empty() || !latencies.empty()) config.hardware.emplace();
  if (!latencies.empty()) config.hardware.value().network_latency_us = latencies.front();
  if (latencies.size() > 1) config.latencies_us = latencies;
  config.root.reset();  // These keys stand elsewhere in its file, so errors get no line.
}

void check_suits_network(const RunConfig& config, const std::string& workload, bool has_ratio,
                         bool has_own_costs) {
  if (!config.networks || (!has_ratio && !has_own_costs)) return;
  throw InputError(fmt::format(
      "{}: workload '{}' has {}, which does not go with named networks: leave out one of them",
      config.source.string(), workload,
      has_ratio ? "a `comm_ratio`" : "a profile with its own costs of collectives"));
}

void use_strategies_by_compressor(SimulateConfig& config, const ConfigVocabulary& vocabulary) {
  config.strategies_by_compressor = detail::read_strategies_by_compressor(
      config.root.value(), std::filesystem::absolute(config.source).parent_path(), vocabulary,
      config.compressors);
}

SimulateConfig load_simulate_config(const std::filesystem::path& file,
                                    const ConfigVocabulary& vocabulary) {
  return simulate_config_from(parse_file(file, kConfigLimits), file, vocabulary);
}

SimulateConfig simulation_of_run(const RunRequest& request, const Node& root,
                                 const ConfigVocabulary& vocabulary) {
  reject_keys_of_clusters(root);
  const RunConfig run = predicted_run(request);
  const auto is_profile = [](const WorkloadConfig& job) { return !job.profile.empty(); };
  if (!run.holds_collectives() && !std::ranges::all_of(run.workloads, is_profile)) {
    throw UnknownNetworkError(fmt::format(
        "{}: this is a config of `mergewise run` for a real network, which no simulation knows: "
        "name one with --link A_US,GBPS or --cluster, or predict a training with --gpu and --nodes",
        run.source.string()));
  }
  SimulateConfig config;
  config.source = run.source;
  config.name = run.name;
  config.workloads = run.workloads;
  use_batches_of(run.device, config.workloads);
  config.strategies = run.strategies;
  config.strategies_by_compressor = run.strategies_by_compressor;
  config.compressors = run.compressors;
  config.ranks = run.ranks;
  config.ratio_rule = run.ratio_rule;
  // Unless these are named, each workload keeps its own.
  if (request.grad_dtype) config.grad_dtype = name_of(*request.grad_dtype);
  if (run.accumulation > 1 || root.find("accumulation")) config.accumulation = run.accumulation;
  // The simulation's own keys for the GPU and the compressors' costs come first.
  read_own_keys(root, vocabulary, config);
  if (config.accelerator_names.empty())
    config.accelerator_names = config.accelerators = {run.compute.accelerator};
  if (const std::string& costs = run.compute.compressor_costs;
      !costs.empty() && !config.compressor_costs)
    config.compressor_costs = parse_text(costs, "compressor_costs", kConfigLimits);
  config.replay = run;
  return config;
}

SimulateConfig simulate_config_from(const Node& root, const std::filesystem::path& source,
                                    const ConfigVocabulary& vocabulary) {
  check_config_keys(ConfigReader::kSimulate, root);
  if (is_config_of_run(root))
    return simulation_of_run(run_request_from(root, source, vocabulary), root, vocabulary);
  const std::filesystem::path directory = std::filesystem::absolute(source).parent_path();
  SimulateConfig config = read_jobs(root, source, vocabulary);
  use_batches_of(DeviceKind::kCuda, config.workloads);
  read_clusters_and_ranks(root, directory, vocabulary, config);
  return detail::with_location(root.at("workloads"), "", [&] {
    check_case_count(config);
    return config;
  });
}

nlohmann::json to_json(const HardwareConfig& hardware) {
  nlohmann::json object = nlohmann::json::object();
  if (hardware.gpus_per_node) object["gpus_per_node"] = *hardware.gpus_per_node;
  if (hardware.node_gbps) object["node_gbps"] = *hardware.node_gbps;
  if (hardware.network_latency_us) object["network_latency_us"] = *hardware.network_latency_us;
  if (!hardware.transport.empty()) object["transport"] = hardware.transport;
  if (!hardware.node_link.empty()) object["node_link"] = hardware.node_link;
  return object;
}

nlohmann::json to_json(const MeasuredSteps& measured) {
  nlohmann::json object = nlohmann::json::object();
  if (measured.compute_ms) object["compute_ms"] = *measured.compute_ms;
  if (measured.optimizer_ms) object["optimizer_ms"] = *measured.optimizer_ms;
  if (measured.step_ms) object["step_ms"] = *measured.step_ms;
  return object;
}

nlohmann::json to_json(const SimulateConfig& config) {
  nlohmann::json object = {
      {"name", config.name},
      {"workloads", detail::json_list(config.workloads, detail::workload_json)},
      {"strategies", detail::json_list(config.strategies, detail::choice_json)},
      {"compressors", detail::json_list(config.compressors, detail::choice_json)},
  };
  if (count_models(config) > 0 || !config.accelerator_names.empty()) {
    object["accelerators"] = config.accelerators;
  }
  for (const auto& [id, strategies] : config.strategies_by_compressor) {
    if (std::ranges::contains(config.compressors, id, &ChoiceConfig::id))
      object["strategies_by_compressor"][id] = detail::json_list(strategies, detail::choice_json);
  }
  if (!config.clusters.empty()) object["clusters"] = config.clusters;
  if (const auto& run = config.replay) {
    object["device"] = name_of(run->device);
    if (run->link) object["link"] = detail::link_json(*run->link);
    if (run->networks) object["link"] = detail::link_json(*run->networks);
    if (run->compute.mode == ComputeMode::kGemm) object["compute"] = to_json(*run).at("compute");
  }
  if (!config.uses_own_costs() || config.predicts_replay()) object["ranks"] = config.ranks;
  if (config.hardware) object["hardware"] = to_json(*config.hardware);
  if (!config.latencies_us.empty()) object["hardware"]["network_latency_us"] = config.latencies_us;
  if (config.measured != MeasuredSteps{}) object["measured"] = to_json(config.measured);
  if (!config.bandwidths_gbps.empty()) object["bandwidths_gbps"] = config.bandwidths_gbps;
  if (config.memory != MemoryConfig{}) object["memory"] = to_json(config.memory);
  if (config.grad_dtype) object["grad_dtype"] = *config.grad_dtype;
  if (config.checkpointing) object["checkpointing"] = true;
  if (config.names_parallelism || config.parallelism == DataParallelism::kFsdp)
    object["parallelism"] = config.parallelism == DataParallelism::kDdp ? "ddp" : "fsdp";
  detail::add_ratio_rule(object, config.ratio_rule);
  if (config.accumulation) object["accumulation"] = *config.accumulation;
  return object;
}

void check_case_count(const SimulateConfig& config) {
  const auto at_least_one = [](std::size_t count) {
    return static_cast<double>(std::max<std::size_t>(count, 1));
  };
  // A model is a workload on each accelerator. Each list is far below 2^20 long, as the file is.
  const std::size_t workloads =
      config.workloads.size() + count_models(config) * (config.accelerators.size() - 1);
  std::size_t strategies = config.strategies.size();
  for (const auto& [id, own] : config.strategies_by_compressor)
    strategies = std::max(strategies, own.size());
  if (config.replay && config.replay->networks && config.uses_own_costs()) {
    SimulateConfig described = config;
    use_networks(described, *config.replay->networks);
    return check_case_count(described);
  }
  const double cases =
      static_cast<double>(workloads) * at_least_one(config.clusters.size()) *
      at_least_one(config.bandwidths_gbps.size()) * at_least_one(config.latencies_us.size()) *
      at_least_one(config.ranks.size()) * static_cast<double>(config.compressors.size()) *
      static_cast<double>(strategies);
  if (cases > kMaxSimulatedCases) {
    throw InputError(
        fmt::format("workloads x accelerators x clusters x bandwidths x ranks x compressors "
                    "x strategies make {} cases, expected at most {}; split the config",
                    cases, kMaxSimulatedCases));
  }
}

void check(const MeasuredSteps& measured) {
  if (measured.compute_ms && measured.step_ms && *measured.step_ms < *measured.compute_ms) {
    throw InputError(fmt::format(
        "the step of {} ms (--step-ms) is shorter than its compute of {} ms (--compute-ms), "
        "expected at least as long: measure both with the same batch and accumulation",
        *measured.step_ms, *measured.compute_ms));
  }
  const std::optional<double> whole = measured.compute_ms ? measured.compute_ms : measured.step_ms;
  if (whole && measured.optimizer_ms >= whole) {
    throw InputError(
        fmt::format("the update of {} ms (--optimizer-ms) is no part of {} ms: measure the step "
                    "and its compute with the optimizer",
                    *measured.optimizer_ms, *whole));
  }
}

DataParallelism implied_parallelism(const std::vector<ChoiceConfig>& strategies) {
  const auto sharded = std::ranges::count(strategies, "fsdp", &ChoiceConfig::id);
  const bool has_plain = std::ranges::contains(strategies, ChoiceConfig{"fsdp", {}});
  return sharded > 0 && (sharded == std::ssize(strategies) || !has_plain) ? DataParallelism::kFsdp
                                                                          : DataParallelism::kDdp;
}

}  // namespace mergewise
