// SPDX-License-Identifier: Apache-2.0
// Loads what a simulation config names: layer times, GPUs and clusters.
#include "bench/config/choices.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/default_batch.hpp"
#include "bench/loaders/load_workloads.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/profile_cases.hpp"
#include "bench/loaders/resolve_model.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/tools/simulator/hardware.hpp"
#include "bench/tools/simulator/job.hpp"
#include "bench/tools/simulator/simulation.hpp"
#include "bench/tools/simulator/step_fit.hpp"
#include "bench/tools/simulator/workload_overrides.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

nlohmann::json config_json(const SimulateConfig& config, const GivenCosts& costs) {
  nlohmann::json json = to_json(config);
  for (const auto& [id, cost] : costs.compressors) {
    json["compressor_costs"][id] = {{"compress", to_json(cost.compress)},
                                    {"decompress", to_json(cost.decompress)}};
    if (!cost.reduce.is_zero()) json["compressor_costs"][id]["reduce"] = to_json(cost.reduce);
    if (cost.rounds) json["compressor_costs"][id]["rounds"] = to_json(*cost.rounds);
  }
  if (costs.pack) json["pack"] = to_json(*costs.pack);
  if (costs.unpack) json["unpack"] = to_json(*costs.unpack);
  if (costs.update) json["update"] = to_json(*costs.update);
  return json;
}

SimulatedWorkload from_workload(const Workload& workload, std::string accelerator) {
  SimulatedWorkload simulated;
  simulated.profile = times_of(workload);
  simulated.profile.param_dtype = workload.compute_dtype;
  simulated.batch = workload.batch;
  simulated.times = name_of(workload.times);
  simulated.times_from = workload.times_from;
  simulated.accelerator = std::move(accelerator);
  return simulated;
}

SimulatedWorkload from_profile(const std::filesystem::path& file, bool own_costs) {
  SimulatedWorkload simulated;
  simulated.profile = load_profile_of_one_type(file);
  simulated.batch = simulated.profile.batch.value_or(1);
  simulated.times_from = "profile " + file.filename().string();
  if (own_costs && !simulated.profile.ranks) {
    throw InputError(fmt::format(
        "{}: the profile does not say between how many ranks its collectives cost what it says: "
        "add \"ranks\" to it, or `clusters` to the config",
        file.string()));
  }
  return simulated;
}

KernelDevice kernels_on(const std::string& id, const SimulateConfig& config) {
  const Accelerator accelerator = load_accelerator(id, accelerators_directory());
  return {accelerator.name, accelerator.memory_bytes_per_s * accelerator.bandwidth_fraction,
          config.memory.gpu_bytes ? config.memory.gpu_bytes : accelerator.memory_bytes,
          accelerator.memory_bytes_per_s * accelerator.compression_bandwidth_fraction};
}

// A workload file or a profile does not name its GPU, so the config must name exactly one.
SimulatedWorkload with_own_times(const WorkloadConfig& workload, const SimulateConfig& config) {
  SimulatedWorkload simulated =
      workload.file.empty()
          ? from_profile(workload.profile, config.uses_own_costs() && !config.predicts_replay())
          : from_workload(load_workload(workload, "").workload, "");
  if (config.accelerator_names.size() == 1) {
    const std::string& gpu = config.accelerators.front();
    simulated.kernels = kernels_on(gpu, config);
    simulated.has_bf16 = load_accelerator(gpu, accelerators_directory()).bf16 != nullptr;
  }
  return simulated;
}

bool has_model(const SimulateConfig& config) {
  return std::ranges::any_of(
      config.workloads, [](const WorkloadConfig& workload) { return !workload.model.empty(); });
}

// Each entry is an accelerator and the indices of the networks that use it. No index means all.
using Accelerators = std::vector<std::pair<std::string, std::vector<std::size_t>>>;

// Returns the accelerators of the config. If it has none, each cluster uses its own, or the
// default.
Accelerators choose_accelerators(const SimulateConfig& config, Simulation& simulation) {
  Accelerators chosen;
  for (std::size_t i = 0; i < config.accelerator_names.size(); ++i) {
    const std::string& name = config.accelerator_names[i];
    std::ranges::move(gpu_name_notes(name, true), std::back_inserter(simulation.notes));
    // The stored config keeps the GPU's full name, because its id does not say that it has PCIe.
    if (match_gpu(name, accelerators_directory()).pcie)
      simulation.config->at("accelerators")[i] = name;
  }
  if (!config.accelerator_names.empty() || simulation.networks.empty()) {
    for (const std::string& id : config.accelerators) chosen.push_back({id, {}});
    return chosen;
  }
  for (std::size_t index = 0; index < simulation.networks.size(); ++index) {
    SimulatedNetwork& network = simulation.networks[index];
    const std::string& own = network.cluster.accelerator;
    std::string id = config.accelerators.front();
    if (!own.empty()) {
      id = accelerator_id(own, accelerators_directory());
      try {
        network.kernels = kernels_on(id, config);
      } catch (const InputError& error) {
        throw InputError(fmt::format("cluster '{}': {}", network.cluster.name, error.what()));
      }
      // If the stored config were run again, this list would put its accelerators on every cluster.
      if (id != config.accelerators.front()) simulation.config->erase("accelerators");
    } else if (!network.cluster.measurements.empty() && has_model(config)) {
      simulation.notes.push_back(
          fmt::format("cluster '{}' names no accelerator, so the layer times are those of {}: "
                      "choose one with `accelerators`",
                      network.cluster.name, id));
    }
    auto found = std::ranges::find_if(chosen, [&](const auto& entry) { return entry.first == id; });
    if (found == chosen.end()) {
      found = chosen.insert(found, {id, {}});
      for (const std::string& note : accelerator_notes(id)) simulation.notes.push_back(note);
    }
    found->second.push_back(index);
  }
  return chosen;
}

// Convolutions may use tensor cores and fast algorithms unasked, so only the stated arithmetic of a
// language model limits its rate.
Nanoseconds time_at_peak(const Workload& workload, const Accelerator& device,
                         const Accelerator* stated) {
  double flops = 0;
  for (const LayerWork& work : workload.layers)
    flops += work.forward_flops() + work.backward_flops();
  double peak = device.peak_flops;
  for (const auto& half : {device.bf16, device.fp16})
    peak = std::max(peak, half ? half->peak_flops : 0);
  return 1e9 * flops / (stated != nullptr ? stated->peak_flops : peak);
}

SimulatedWorkload modeled_on_gpu(const WorkloadConfig& named,
                                 const std::shared_ptr<const Model>& model, const std::string& id,
                                 const Accelerator& device, const SimulateConfig& config) {
  const Workload times = modeled_workload(named, *model, device);
  SimulatedWorkload workload =
      from_workload(times, names_a_file(id) ? std::filesystem::path(id).stem().string() : id);
  const Accelerator& used = in_arithmetic(device, *model, named.arithmetic);
  workload.kernels = kernels_on(id, config);
  workload.has_bf16 = device.bf16 != nullptr;
  workload.unfitted = !device.fitted;
  workload.arithmetic = used.arithmetic;
  workload.peak_ns = time_at_peak(
      times, device, !named.arithmetic.empty() && model->is_language_model() ? &used : nullptr);
  workload.sequence_length = model->sequence_length();
  workload.model = model;
  return workload;
}

// Returns the GPU in the precision of a run's real layers, whose host is that of the run too.
Accelerator as_in_a_run(const Accelerator& device, const Model& model,
                        const RunConfig::Compute& compute) {
  Precision precision = compute.precision;
  if (precision == Precision::kBf16 && !device.bf16) precision = Precision::kFp16;
  if (precision == Precision::kFp16 && !device.fp16 && device.bf16)
    precision = Precision::kBf16;  // as fast
  Accelerator used = in_arithmetic(device, model, name_of(precision));
  used.bf16 = used.fp16 = nullptr;  // No model's own default may replace that precision.
  if (!compute.is_paced()) used.host_per_tensor_ns = 0;
  return used;
}

std::vector<SimulatedWorkload> load_one(const WorkloadConfig& workload,
                                        const SimulateConfig& config,
                                        const Accelerators& accelerators) {
  if (workload.model.empty()) return {with_own_times(workload, config)};
  const auto model = std::make_shared<const Model>(load_model(workload));
  std::vector<SimulatedWorkload> on_each;
  for (const auto& [accelerator, networks] : accelerators) {
    const Accelerator device = load_accelerator(accelerator, accelerators_directory());
    WorkloadConfig modeled = workload;
    const auto& run = config.replay;
    if (run && run->compute.mode == ComputeMode::kGemm && modeled.arithmetic.empty()) {
      SimulatedWorkload& own = on_each.emplace_back(modeled_on_gpu(
          modeled, model, accelerator, as_in_a_run(device, *model, run->compute), config));
      own.has_bf16 = device.bf16 != nullptr;
      own.model_id = resolve_model(workload).id;
      own.real_layers = {.batch_rule = workload.batch_rule,
                         .link_follows_batch = run->link && run->link->follows_batch};
      continue;
    }
    if (modeled.arithmetic.empty() && config.memory.weight_dtype == DType::kBfloat16 && device.bf16)
      modeled.arithmetic = "bf16";
    on_each.push_back(modeled_on_gpu(modeled, model, accelerator, device, config));
    const auto& half = device.bf16 ? device.bf16 : device.fp16;
    // Measured times hold whatever the arithmetic.
    if (modeled.arithmetic.empty() && half && config.measured == MeasuredSteps{}) {
      modeled.arithmetic =
          on_each.back().arithmetic == device.arithmetic ? half->arithmetic : device.arithmetic;
      on_each.back().other_arithmetic = std::make_shared<const SimulatedWorkload>(
          modeled_on_gpu(modeled, model, accelerator, device, config));
    }
    on_each.back().networks = networks;
    on_each.back().model_id = resolve_model(workload).id;
  }
  return on_each;
}

// Rejects two config entries that the result could not tell apart.
[[noreturn]] void reject_duplicate(const SimulateConfig& config, const char* key, std::size_t entry,
                                   std::size_t other, const std::string& description) {
  fail_at_entry(config, key, entry,
                fmt::format("{}{}: results could not tell them apart; leave one out, or rename one",
                            description,
                            entry == other || !config.root || config.flags
                                ? " twice"
                                : fmt::format(", like the one at {}",
                                              config.root->at(key).as_list()[other].where())));
}

// `entries` has each workload's index in config.workloads.
void check_distinct(const std::vector<SimulatedWorkload>& workloads,
                    const std::vector<std::size_t>& entries, const SimulateConfig& config) {
  const auto entry_of = [&](std::size_t i) {
    return config.root ? detail::entry_of_workload(config.root->at("workloads"), entries[i])
                       : entries[i];
  };
  for (std::size_t later = 1; later < workloads.size(); ++later) {
    for (std::size_t earlier = 0; earlier < later; ++earlier) {
      const SimulatedWorkload& a = workloads[earlier];
      const SimulatedWorkload& b = workloads[later];
      if (a.profile.name != b.profile.name || a.batch != b.batch ||
          a.accelerator != b.accelerator || requested_ratio(a.ratio) != requested_ratio(b.ratio))
        continue;
      reject_duplicate(
          config, "workloads", entry_of(later), entry_of(earlier),
          fmt::format("this workload is called '{}' and has batch {}{}", b.profile.name, b.batch,
                      b.accelerator.empty() ? "" : " on " + b.accelerator));
    }
  }
}

// An entry with lists makes several compressors, so their indices differ from those of the entries.
std::size_t entry_of_compressor(const SimulateConfig& config, const std::string& id) {
  if (!config.root) return 0;
  const Node list = config.root->at("compressors");
  for (std::size_t i = 0; i < list.as_list().size(); ++i) {
    const Node& entry = list.as_list()[i];
    if (as_id((entry.is_map() ? entry.as_map().front().first : entry).text()) == id) return i;
  }
  return 0;
}

void check_compressors(const SimulateConfig& config, const Simulation& simulation) {
  const auto has_gpu = [](const SimulatedNetwork& network) { return network.kernels.has_value(); };
  const std::vector<SimulatedNetwork>& networks = simulation.networks;
  if (!networks.empty() && std::ranges::all_of(networks, has_gpu)) return;
  for (const ChoiceConfig& compressor : config.compressors) {
    const std::string& id = compressor.id;
    if (id == "none") continue;
    for (const SimulatedWorkload& workload : simulation.workloads) {
      if (workload.kernels || workload.profile.compressors.contains(id)) continue;
      const std::string message = fmt::format(
          "what compressing by '{0}' costs is not known for workload '{1}', which names no GPU: "
          "to model the costs, add --gpu to --model, or put the compressor and one GPU, such as "
          "`accelerators: [a100]`, "
          "into the config; to give them, add `compressor_costs: {{{0}: {{compress: {{model: "
          "linear, a_ns: .., b_ns_per_byte: ..}}, decompress: {{..}}}}}}` (functions of a "
          "bucket's bytes before compression), or take a profile that has them: `mergewise "
          "calibrate --compressor {0}` measures them",
          id, workload.profile.name);
      if (!config.own_compressors) {
        throw InputError(fmt::format("{}: {}", config.source.string(), message));
      }
      fail_at_entry(config, "compressors", entry_of_compressor(config, id), message);
    }
  }
}

// As in a run's predictions, a profile's own costs take the place of a link's.
std::vector<SimulatedWorkload> as_replays(const std::vector<SimulatedWorkload>& workloads,
                                          const RunConfig& run) {
  const std::vector<JobShape> shapes = job_shapes(run, load_named_networks(run));
  std::vector<SimulatedWorkload> jobs;
  for (SimulatedWorkload workload : workloads) {
    workload.other_arithmetic.reset();
    const bool has_own_costs = workload.profile.all_reduce.has_value();
    check_suits_network(run, workload.profile.name, workload.ratio.has_value(), has_own_costs);
    for (const JobShape& shape : shapes) {
      SimulatedWorkload& job = jobs.emplace_back(workload);
      job.profile.ranks = shape.ranks;
      if (has_own_costs) continue;
      HeldCosts& held = job.link.emplace(shape.held.value_or(HeldCosts()));
      if (shape.has_link()) held.name = {kLinkOfARun, held.link.gbps, held.link.a_us};
      const CollectiveCosts costs = std::exchange(held.costs, {});
      job.profile = as_replayed(std::move(job.profile));
      set_costs(job.profile, shape.ranks, shape.ranks > 1 ? costs : costs_of(Cluster(), 1));
    }
  }
  return jobs;
}

// A CPU's layers are so slow that they hide communication which a GPU's would not.
void check_times_suit_gpu(const SimulateConfig& config, const Simulation& simulation) {
  const auto has_gpu = [](const SimulatedNetwork& network) {
    return !network.cluster.accelerator.empty();
  };
  const bool is_for_gpus = config.replay ? is_gpu(config.replay->device)
                                         : !config.accelerator_names.empty() ||
                                               std::ranges::any_of(simulation.networks, has_gpu);
  for (const SimulatedWorkload& workload : simulation.workloads) {
    if (!is_for_gpus || !workload.profile.measured_on_cpu || workload.ratio) continue;
    throw InputError(fmt::format(
        "{}: the layer times of workload '{}' were measured on a CPU, so they hide more "
        "communication "
        "than a GPU's: export it on a GPU or with --shapes, or scale them with --compute-ms",
        config.source.string(), workload.profile.name));
  }
}

}  // namespace

std::vector<SimulatedNetwork> load_networks(const SimulateConfig& config) {
  if (config.hardware && config.clusters.empty())
    return networks_of(bare_nodes(*config.hardware), config);
  std::vector<SimulatedNetwork> networks;
  std::map<std::pair<std::string, double>, std::size_t> known;  // the entry of name and bandwidth
  for (std::size_t i = 0; i < config.clusters.size(); ++i) {
    const Cluster cluster = load_cluster(config.clusters[i], clusters_directory());
    for (SimulatedNetwork& network : networks_of(cluster, config)) {
      const auto [before, is_new] = known.try_emplace({network.cluster.name, network.gbps}, i);
      if (!is_new) {
        reject_duplicate(config, "clusters", i, before->second,
                         fmt::format("this cluster is called '{}'", cluster.name));
      }
      networks.push_back(std::move(network));
    }
  }
  return networks;
}

std::vector<NamedNetwork> load_named_networks(const RunConfig& config) {
  if (!config.networks) return {};
  SimulateConfig described;
  described.source = config.source;
  use_networks(described, *config.networks);
  std::vector<NamedNetwork> networks;
  for (const SimulatedNetwork& loaded : load_networks(described)) {
    const Cluster& cluster = loaded.cluster;
    // A history keeps its names whether or not other latencies are measured too.
    NamedNetwork own{.name = {.cluster = loaded.nodes, .gbps = loaded.gbps},
                     .gpus_per_node = cluster.gpus_per_node};
    if (!cluster.measurements.empty()) own.measured = std::make_shared<Cluster>(cluster);
    if (loaded.gbps > 0) own.name.latency_us = cluster.network.alpha_ns / 1e3;
    for (const int ranks : config.ranks) {
      if (ranks > 1) own.costs[ranks] = costs_of(cluster, ranks);
    }
    networks.push_back(std::move(own));
  }
  return networks;
}

Simulation load_simulation(const SimulateConfig& asked, std::optional<Framework> framework) {
  SimulateConfig config = asked;
  config.workloads = with_default_batches(asked.workloads, LayerDevice::kGpu);
  const GivenCosts costs = given_costs(config);
  Simulation simulation;
  simulation.name = config.name;
  simulation.framework = framework;
  *simulation.config = config_json(config, costs);
  simulation.networks = load_networks(config);
  const Accelerators accelerators = choose_accelerators(config, simulation);
  std::vector<std::size_t> entries;  // of each workload
  for (std::size_t i = 0; i < config.workloads.size(); ++i) {
    for (SimulatedWorkload& loaded : load_one(config.workloads[i], config, accelerators)) {
      apply_config(config, costs, loaded, simulation);
      loaded.given = given_inputs(config, config.workloads[i]);
      loaded.has_default_batch = lacks_batch(asked.workloads[i]);
      if (const auto ratio = config.workloads[i].comm_ratio) loaded.ratio = RatioFit{*ratio};
      if (loaded.ratio && config.measured != MeasuredSteps{})
        fail_at_entry(config, "measured", 0,
                      "`measured` and `comm_ratio` both set the layer times: leave one out");
      if (loaded.other_arithmetic) {
        auto other = std::make_shared<SimulatedWorkload>(*loaded.other_arithmetic);
        Simulation unnoted;
        apply_config(config, costs, *other, unnoted);
        other->given = loaded.given;
        loaded.other_arithmetic = other;
      }
      simulation.workloads.push_back(std::move(loaded));
      entries.push_back(i);
    }
  }
  check_distinct(simulation.workloads, entries, config);
  simulation.uses_flags = config.flags.has_value();
  simulation.stated = stated_setting(config);
  check_compressors(config, simulation);
  // A run that gives its compressors their own strategies compares those, and asks for no others.
  const bool compares_compressors =
      config.predicts_replay() && !config.strategies_by_compressor.empty();
  simulation.tries_compressors = config.own_compressors && !compares_compressors;
  if (config.replay) simulation.workloads = as_replays(simulation.workloads, *config.replay);
  if (!simulation.networks.empty()) simulation.ranks = config.ranks;
  simulation.ratio_rule = config.ratio_rule;
  simulation.compressors = config.compressors;
  simulation.strategies = config.strategies;
  simulation.strategies_by_compressor = config.strategies_by_compressor;
  simulation.ranks_clusters = config.ranks_clusters;
  const bool named = !config.own_compressors || (config.root && config.root->find("compressors"));
  for (const SimulatedWorkload& workload : simulation.workloads) {
    if (!named && workload.profile.compressor != "none") {
      simulation.compressors.clear();
      simulation.config->erase("compressors");
    }
    for (const std::string& note : cases_of(workload.profile, config.strategies, {}).notes) {
      simulation.notes.push_back(fmt::format("workload '{}': {}", workload.profile.name, note));
    }
  }
  fit_measured_steps(simulation, config);
  check_times_suit_gpu(config, simulation);
  return simulation;
}

}  // namespace mergewise
