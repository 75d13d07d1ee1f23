// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/shipped_configs.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/config_keys.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"
#include "workloads/model.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace mergewise {
std::vector<ShippedConfig> shipped_configs() {
  constexpr std::array kMain{"demo",    "papers_real", "scaling",
                             "papers",  "standard",    "standard_compressed",
                             "cluster", "ci",          "quickstart"};
  std::vector<std::string> ids = yaml_ids(configs_directory(), "config");
  const auto place = [&](const std::string& id) { return std::ranges::find(kMain, id); };
  std::ranges::stable_sort(ids, {}, place);
  std::vector<ShippedConfig> configs;
  for (const std::string& id : ids) {
    const Node root = parse_file(configs_directory() / (id + ".yaml"), kConfigLimits);
    const bool runs = !keys_only_for(ConfigReader::kRun, root).empty();
    const char* simulated = runs ? "run, simulate" : "simulate";
    const auto description = root.find("description");
    configs.push_back({id, root.find("clusters") || root.find("link") ? simulated : "run",
                       description ? description->as_string() : "", place(id) != kMain.end()});
  }
  return configs;
}

FoundConfig find_config(const std::string& name) {
  if (name.contains('/')) return {name, {}};
  const std::vector<std::string> ids = yaml_ids(configs_directory(), "config");
  const std::string id =
      spelled_as(name.ends_with(".yaml") ? name.substr(0, name.rfind('.')) : name, ids);
  const bool shipped = std::ranges::contains(ids, id);
  std::error_code ignored;
  for (const std::string& here : {name, name + ".yaml"}) {
    if (!std::filesystem::exists(here, ignored) || std::filesystem::is_directory(here, ignored))
      continue;
    if (!shipped) return {here, {}};
    return {here, {fmt::format("./{} is taken, not the built-in config '{}'", here, id)}};
  }
  if (shipped)
    return {.file = configs_directory() / (id + ".yaml"), .notes = {}, .is_shipped = true};
  if (std::filesystem::exists(name, ignored))
    return {name, {}};  // Its reader says that it is a directory.
  if (std::ranges::contains(model_ids(), spelled_as(name, model_ids())))
    throw InputError(fmt::format("'{0}' is a model, expected a config: write --model {0}", name));
  throw InputError(fmt::format("{}: cannot open the file, which does not exist; {}", name,
                               unknown_name("built-in config", id, ids)));
}

}  // namespace mergewise
