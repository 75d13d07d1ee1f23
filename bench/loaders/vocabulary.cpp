// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/vocabulary.hpp"

#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/cost/profile.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/strategies/registry.hpp"
#include "workloads/model.hpp"
#include "workloads/workload.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {

ConfigVocabulary vocabulary() {
  ConfigVocabulary words;
  words.models = model_ids();
  for (const std::string& id : strategy_ids()) {
    const auto strategy = make_strategy(id);
    words.strategies[id] = strategy->options();
    if (strategy->replayable()) words.all_strategies.push_back(id);
  }
  for (const CompressorEntry& entry : compressors()) {
    words.compressors[entry.id] = entry.options;
  }
  words.check_compressor = check_compressor;
  words.accelerators = accelerator_ids(accelerators_directory());
  words.accelerator_id = [](const std::string& name) {
    return accelerator_id(name, accelerators_directory());
  };
  words.compressor_costs = [](const Node& node) {
    Profile costs;
    costs.compressors = compressor_costs_from(node);
    std::vector<std::string> ids;
    for (const CompressorEntry& entry : compressors()) ids.push_back(entry.id);
    for (const auto& [id, cost] : node.as_map()) {
      if (!std::ranges::contains(ids, id.text()))
        id.fail(unknown_name("compressor", id.text(), ids));
    }
    return to_json(costs).value("compressors", nlohmann::json::object()).dump();
  };
  words.clusters = cluster_ids(clusters_directory());
  words.devices = device_ids();
  for (const DeviceRules& device : device_rules())
    words.collectives.emplace_back(device.collective);
  return words;
}

ConfigVocabulary simulation_vocabulary() {
  ConfigVocabulary words = vocabulary();
  words.all_strategies = strategy_ids();

  return words;
}

}  // namespace mergewise
