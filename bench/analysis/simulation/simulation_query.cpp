// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/simulation_query.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/strategies/registry.hpp"
#include "workloads/models/hugging_face.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cctype>
#include <set>

namespace mergewise {
namespace {

// Without a network, more ranks than this are not taken for one machine.
constexpr int kMostGpusOfOneMachine = 16;
constexpr std::size_t kLongestQueryName = 100;

// The config's own messages would send the user to a file that does not exist.
template <typename Value>
void check_flag(std::string_view flag, const std::vector<Value>& values, std::string_view example) {
  for (const Value& value : values) {
    const std::string text = fmt::format("{}", value);
    if (std::count(values.begin(), values.end(), value) > 1) {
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

std::string short_name_of(const std::string& id) {
  std::error_code unreadable;
  const bool is_directory = std::filesystem::is_directory(id, unreadable);
  return hugging_face_name(is_directory || is_hub_name(id) ? id + "/config.json" : id);
}

// Returns a name for the result's directory, such as "resnet50-aws_p4d-64".
std::string query_name(const SimulationQuery& query) {
  std::vector<std::string> parts;
  for (const auto* ids : {&query.models, &query.clusters}) {
    for (const std::string& id : *ids) parts.push_back(as_id(short_name_of(id)));
  }
  if (query.lora > 0) parts.push_back(fmt::format("lora{}", query.lora));
  if (query.clusters.empty() && !query.accelerator.empty()) {
    parts.push_back(
        std::filesystem::path(accelerator_id(query.accelerator, accelerators_directory()))
            .stem()
            .string());
  }
  for (const double gbps : query.network_gbps) parts.push_back(fmt::format("{}gbps", gbps));
  std::string name = fmt::format("{}-{}", join(parts, "-"), fmt::join(query.ranks, "-"));
  std::replace_if(
      name.begin(), name.end(),
      [](char c) { return c != '-' && std::isalnum(static_cast<unsigned char>(c)) == 0; }, '_');
  return name.substr(0, kLongestQueryName);
}

nlohmann::json query_workload(const std::string& model, const SimulationQuery& query) {
  const auto shapes = names_a_file(model) ? shapes_file(model) : std::nullopt;
  if (shapes || !names_a_file(model) || names_a_hugging_face_model(model)) {
    nlohmann::json workload{{"model", model}, {"batch", shapes ? shapes->batch : 1}};
    if (query.batch > 0) workload["batch"] = query.batch;
    if (query.sequence_length > 0) workload["sequence_length"] = query.sequence_length;
    if (!query.arithmetic.empty()) workload["arithmetic"] = query.arithmetic;
    if (query.image_size > 0) workload["image_size"] = query.image_size;
    if (query.lora > 0) workload["lora"] = query.lora;
    return workload;
  }
  const auto reject = [&](const char* flag, const char* own) {
    throw InputError(
        fmt::format("{}: the model file {} has its own {}, so leave it out", flag, model, own));
  };
  if (query.batch > 0) reject("--batch", "batch size");
  if (query.sequence_length > 0) reject("--sequence-length", "layer times");
  if (!query.arithmetic.empty()) reject("--arithmetic", "layer times");
  if (query.image_size > 0) reject("--image-size", "layer times");
  if (query.lora > 0) reject_lora_for_file(model);
  return {{"file", model}};
}

// Returns the size of a node where --gpus-per-node does not give it.
int implied_gpus_per_node(const SimulationQuery& query) {
  if (!query.nodes.empty() && !query.ranks.empty())
    return std::max(query.ranks[0] / query.nodes[0], 1);
  if (query.clusters.empty()) {
    const bool one_machine =
        query.nodes.empty() && query.network_gbps.empty() && query.hardware.transport.empty();
    return one_machine ? std::min(std::ranges::max(query.ranks), kMostGpusOfOneMachine) : 1;
  }
  std::set<int> sizes;
  for (const std::string& id : query.clusters)
    sizes.insert(load_cluster(id, clusters_directory()).gpus_per_node);
  if (sizes.size() == 1) return *sizes.begin();
  throw InputError(
      "--nodes: these clusters differ in their GPUs per node, so give --ranks instead");
}

// Derives the ranks and the size of a node from those of their flags that were given.
void complete_layout(SimulationQuery& query) {
  std::optional<int>& gpus = query.hardware.gpus_per_node;
  if (query.ranks.empty() && query.nodes.empty()) {
    if (!gpus) {
      throw InputError(
          "--ranks is missing: give the number of GPUs, as in --ranks 64, or as in --nodes 8 "
          "--gpus-per-node 8");
    }
    query.nodes = {1};
  }
  if (query.nodes.empty() && !query.clusters.empty()) return;
  if (!gpus) gpus = implied_gpus_per_node(query);
  std::vector<int> ranks;
  for (const int nodes : query.nodes) ranks.push_back(nodes * *gpus);
  if (query.ranks.empty()) query.ranks = ranks;
  if (!ranks.empty() && ranks != query.ranks) {
    throw InputError(
        fmt::format("--ranks is {}, but --nodes {} with {} each make {}: leave one of them out",
                    fmt::join(query.ranks, ","), fmt::join(query.nodes, ","), counted(*gpus, "GPU"),
                    fmt::join(ranks, ",")));
  }
  const bool rate_is_fitted = query.measured.step_ms && query.ranks.front() > *gpus;
  if (query.clusters.empty() && query.network_gbps.empty() && !rate_is_fitted &&
      std::ranges::max(query.ranks) > *gpus) {
    throw InputError(
        "--network-gbps is missing: several nodes need a network, so add a node's rate, such as "
        "--network-gbps 100, or a --cluster");
  }
}

// Returns the options by the strategy that has them.
std::map<std::string, Options> options_by_strategy(const Options& given) {
  std::map<std::string, std::string> owners;
  std::vector<std::string> names;
  for (const char* id : {"ddp", "fsdp"}) {
    for (const OptionSpec& spec : make_strategy(id)->options()) {
      owners[spec.name] = id;
      names.push_back(spec.name);
    }
  }
  std::map<std::string, Options> options;
  for (const auto& [name, value] : given.values()) {
    if (!owners.contains(as_id(name)))
      throw InputError("--option: " + unknown_name("option", name, names));
    options[owners.at(as_id(name))].set(name, value);
  }
  return options;
}

// The user's own setting takes the place of DDP's or FSDP's default among the strategies.
nlohmann::json query_strategies(const SimulationQuery& query) {
  std::vector<std::string> ids = query.strategies;
  if (ids.empty()) ids = {"all"};
  if (query.ddp_options.values().empty()) return ids;
  if (std::ranges::count(ids, "all", as_id) > 0) ids = simulation_vocabulary().all_strategies;
  const std::map<std::string, Options> own = options_by_strategy(query.ddp_options);
  std::erase_if(ids, [&](const std::string& id) { return own.contains(as_id(id)); });
  nlohmann::json strategies = ids;
  for (const auto& [id, options] : own) strategies.push_back({{id, to_json(options)}});
  return strategies;
}

}  // namespace

SimulateConfig config_of(SimulationQuery query) {
  if (query.models.empty())
    throw InputError("--model is missing: add one such as --model resnet50");
  check_flag("--model", query.models, "resnet50");
  check_flag("--cluster", query.clusters, "h100_nvlink");
  check_flag("--ranks", query.ranks, "64");
  check_flag("--nodes", query.nodes, "2");
  check_flag("--network-gbps", query.network_gbps, "100");
  if (query.clusters.empty() && query.accelerator.empty() && query.network_gbps.empty() &&
      query.nodes.empty() && query.hardware == HardwareConfig{}) {
    throw InputError(
        "--cluster is missing: add one such as --cluster h100_nvlink, or describe the hardware, as "
        "in --gpu a100 --nodes 2 --gpus-per-node 8 --network-gbps 100");
  }
  complete_layout(query);
  nlohmann::json document{
      {"name", query_name(query)}, {"ranks", query.ranks}, {"strategies", query_strategies(query)}};
  for (const std::string& model : query.models) {
    document["workloads"].push_back(query_workload(model, query));
  }
  if (!query.clusters.empty()) document["clusters"] = query.clusters;
  if (!query.network_gbps.empty()) document["bandwidths_gbps"] = query.network_gbps;
  if (query.hardware != HardwareConfig{}) document["hardware"] = to_json(query.hardware);
  if (query.measured != MeasuredSteps{}) document["measured"] = to_json(query.measured);
  if (query.accumulation > 0) document["accumulation"] = query.accumulation;
  if (!query.accelerator.empty()) {
    check_flag("--gpu", std::vector{query.accelerator}, "h100");
    document["accelerators"].push_back(query.accelerator);
  }
  if (query.memory != MemoryConfig{}) document["memory"] = to_json(query.memory);
  if (query.grad_dtype) document["grad_dtype"] = name_of(*query.grad_dtype);
  const std::string source(kQuerySource);
  const std::string text = document.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  try {
    return simulate_config_from(parse_text(text, source, kConfigLimits), source,
                                simulation_vocabulary());
  } catch (const InputError& error) {
    // The user has never seen the text that the line and column refer to.
    const std::string message = error.what();
    throw InputError(message.starts_with(source) ? message.substr(message.find(": ") + 2)
                                                 : message);
  }
}

}  // namespace mergewise
