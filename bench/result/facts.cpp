// SPDX-License-Identifier: Apache-2.0
#include "bench/result/facts.hpp"

#include "bench/result/environment.hpp"
#include "bench/result/result.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

namespace mergewise {
namespace {

using nlohmann::json;

json part_at(const json& document, const char* path) {
  const json::json_pointer pointer(path);
  return document.contains(pointer) ? document.at(pointer) : json();
}

void add_config_facts(json& facts, json config) {
  if (!config.is_object() || config.empty()) return;

  // The fact `models` covers the contents of these files, so their directories do not matter.
  for (json& workload : config["workloads"]) {
    for (const char* key : {"file", "profile"}) {
      if (!workload.contains(key)) continue;
      workload[key] = std::filesystem::path(workload[key].get<std::string>()).filename().string();
    }
  }
  for (const auto& [key, value] : config.items()) {
    if (!std::ranges::contains(kIrrelevantKeys, key) && !value.is_null())
      facts[std::string(kConfigFact) + key] = value;
  }
}

void add_setup_facts(json& facts, const json& document) {
  const json setup = part_at(document, "/setup");
  if (!setup.is_object()) return;
  facts["repeats"] = setup.value("repeats", "");
  facts["commands"] = json::object();
  for (const std::string& command : setup.value("strategy_commands", std::vector<std::string>())) {
    const std::size_t equals = command.find('=');
    const std::string name = command.substr(0, std::min(equals, command.find(' ')));
    facts["commands"][name] = command.substr(equals + 1);
  }
  std::map<std::string, std::set<json>> kinds;
  for (const json& machine : setup.value("machines", json::array())) {
    for (const auto& [key, value] : machine.items()) kinds[key].insert(value);
  }
  for (const auto& [key, values] : kinds) facts["machine." + key] = values;
}

// These only name a place, choose what is logged, or get a new value in every job.
bool steers_nothing(std::string_view name) {
  constexpr std::string_view kBeginnings[]{
      "CUDA_CACHE_", "CUDA_MPS_",   "CUDA_PATH",      "CUDA_VISIBLE_", "FI_LOG_", "NCCL_COMM_ID",
      "NCCL_DEBUG",  "NCCL_HOSTID", "NCCL_PROFILER_", "OMP_PLACES",    "SLURM_",  "UCX_LOG_"};
  constexpr std::string_view kEndings[]{"_DIR", "_FILE", "_HOME", "_ROOT", "_VERSION", "_VNI"};
  // These look like those, but choose NCCL's routes and settings, or a process's share of a GPU.
  constexpr std::string_view kSteering[]{"CUDA_MPS_ACTIVE_THREAD_PERCENTAGE", "NCCL_CONF_FILE",
                                         "NCCL_GRAPH_FILE", "NCCL_TOPO_FILE"};
  if (std::ranges::contains(kSteering, name)) return false;
  return std::ranges::any_of(kBeginnings, [&](auto text) { return name.starts_with(text); }) ||
         std::ranges::any_of(kEndings, [&](auto text) { return name.ends_with(text); });
}

void add_variable_facts(json& facts, const json& settings) {
  if (!settings.is_object()) return;
  facts["variables"] = facts["interfaces"] = json::object();
  for (const auto& [name, value] : settings.items()) {
    if (names_a_secret(name)) continue;  // Older results have them, and differences are printed.
    const bool is_interface = name.ends_with("_IFNAME") || name.ends_with("_IFACE");
    if (!steers_nothing(name)) facts[is_interface ? "interfaces" : "variables"][name] = value;
  }
}

}  // namespace

json facts_of(const json& document) {
  json facts = json::object();
  for (const auto& [name, path] : {std::pair("ranks", "/setup/ranks"),
                                   {"ranks_per_host", "/setup/ranks_per_host"},
                                   {"models", "/setup/networks"},
                                   {"link_costs", "/setup/link_costs"},
                                   {"scripts", "/setup/scripts"},
                                   {"plan_files", "/setup/plan_files"},
                                   {"nccl_network", "/environment/nccl_transport/network"},
                                   {"version.mergewise", "/environment/mergewise/version"},
                                   {"version.commit", "/environment/mergewise/git_revision"},
                                   {"version.method", "/method"},
                                   {"version.blas", "/environment/blas"},
                                   {"version.nccl", "/environment/gpu/libraries/nccl"},
                                   {"version.cublas", "/environment/gpu/libraries/cublas"},
                                   {"version.cudnn", "/environment/gpu/libraries/cudnn"},
                                   {"version.driver", "/environment/gpu/driver"}}) {
    if (json value = part_at(document, path); !value.is_null()) facts[name] = std::move(value);
  }
  add_config_facts(facts, part_at(document, "/config"));
  add_setup_facts(facts, document);
  add_variable_facts(facts, part_at(document, "/environment/settings"));
  return facts;
}

json facts_of_result(const Result& result) {
  return facts_of({{"method", result.method},
                   {"config", *result.config},
                   {"setup", result.setup ? json(*result.setup) : json()},
                   {"environment", *result.environment}});
}

std::vector<int> ranks_per_host(const std::vector<std::string>& hosts) {
  std::map<std::string, int> by_host;
  for (const std::string& host : hosts) ++by_host[host];
  std::vector<int> counts;
  for (const auto& [host, count] : by_host) counts.push_back(count);
  std::sort(counts.rbegin(), counts.rend());
  return counts;
}

}  // namespace mergewise
