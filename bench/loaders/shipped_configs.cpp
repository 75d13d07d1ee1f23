// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/shipped_configs.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/config_keys.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>

namespace mergewise {
namespace {

std::string first_clause(const std::filesystem::path& config) {
  std::ifstream stream(config);
  std::string comment;
  for (std::string line; std::getline(stream, line) && line.starts_with("# ");) {
    if (!line.starts_with("# SPDX")) comment += line.substr(2) + " ";
  }
  return comment.substr(0, std::min(comment.find(": "), comment.find(", ")));
}

}  // namespace

std::vector<ShippedConfig> shipped_configs() {
  std::vector<ShippedConfig> configs;
  for (const std::string& id : yaml_ids(configs_directory(), "config")) {
    const auto file = configs_directory() / (id + ".yaml");
    const Node root = parse_file(file, kConfigLimits);
    const bool runs = !keys_only_for(ConfigReader::kRun, root).empty();
    const char* simulated = runs ? "run, simulate" : "simulate";
    configs.push_back({id, root.find("clusters") ? simulated : "run", first_clause(file)});
  }
  return configs;
}

FoundConfig find_config(const std::string& name) {
  if (name.find('/') != std::string::npos) return {name, {}};
  const std::vector<std::string> ids = yaml_ids(configs_directory(), "config");
  const std::string id =
      spelled_as(name.ends_with(".yaml") ? name.substr(0, name.rfind('.')) : name, ids);
  const bool shipped = std::find(ids.begin(), ids.end(), id) != ids.end();
  std::error_code ignored;
  for (const std::string& here : {name, name + ".yaml"}) {
    if (!std::filesystem::exists(here, ignored) || std::filesystem::is_directory(here, ignored))
      continue;
    if (!shipped) return {here, {}};
    return {here, {fmt::format("./{} is taken, not the built-in config '{}'", here, id)}};
  }
  if (shipped) return {configs_directory() / (id + ".yaml"), {}};
  if (std::filesystem::exists(name, ignored))
    return {name, {}};  // Its reader says that it is a directory.
  throw InputError(fmt::format("{}: cannot open the file, which does not exist; {}", name,
                               unknown_name("built-in config", id, ids)));
}

}  // namespace mergewise
