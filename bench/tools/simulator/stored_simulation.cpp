// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/stored_simulation.hpp"

#include "bench/loaders/vocabulary.hpp"
#include "bench/tools/simulator/job.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {

Simulation stored_simulation(const nlohmann::json& document, const std::filesystem::path& file,
                             std::optional<Framework> framework) {
  const Node root =
      parse_text(document.at("config").dump(), "the config in " + file.string(), kConfigLimits);
  SimulateConfig config = simulate_config_from(root, file, simulation_vocabulary());
  use_strategies_by_compressor(config, simulation_vocabulary());
  config.ranks_clusters = document.contains("/verdict/clusters"_json_pointer);
  const nlohmann::json& advice = document.at("advice");
  const nlohmann::json request = advice.value("request", nlohmann::json::object());
  if (request.contains("flags") && !request.at("flags").is_null())
    config.flags = inputs_of_flags(request.at("flags").get<std::vector<std::string>>());
  // The stored config names the default GPU as if the user had chosen it.
  const auto assumes_gpu = [](const nlohmann::json& setting) {
    const auto keys = setting.value("/job/assumed"_json_pointer, std::set<std::string>());
    return keys.contains(key_of(JobInput::kGpu));
  };
  const nlohmann::json& settings = advice.at("settings");
  if (std::ranges::any_of(settings, assumes_gpu)) config.accelerator_names.clear();
  Simulation simulation = load_simulation(config, framework);
  simulation.tries_compressors = request.value("tries_compressors", true);
  return simulation;
}

}  // namespace mergewise
