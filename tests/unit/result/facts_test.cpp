// SPDX-License-Identifier: Apache-2.0
#include "bench/result/facts.hpp"

#include "bench/config/config_keys.hpp"
#include "bench/config/run_config.hpp"
#include "bench/result/run_differences.hpp"
#include "tests/support/paths.hpp"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <fstream>

namespace mergewise {
namespace {

using nlohmann::json;

// Sets every member that a stored config leaves out while it has its default.
RunConfig config_with_all_keys() {
  RunConfig config;
  config.workloads.emplace_back().model = "net";
  config.strategies_by_compressor["topk"] = {{"ddp", {}}};
  config.compute.convolutions = ConvolutionMode::kGemm;
  config.compute.simulated_compressors = true;
  config.compute.compressor_costs = "{}";
  config.link = RunKeys::Link{};
  config.processes = 1;
  config.link->scope = LinkScope::kOneHost;
  config.compute.host = HostMode::kEager;
  config.link->follows_batch = true;
  config.nccl = RunKeys::Nccl{};
  config.nccl_sweep = {*config.nccl};
  config.search = SearchMode::kModel;
  config.ratio_rule = {1, 1, true};
  return config;
}

bool only_simulations_read(const std::string& key) {
  const Node root = parse_text(json{{key, 1}}.dump(), "a config", kConfigLimits);
  return !keys_only_for(ConfigReader::kSimulate, root).empty();
}

TEST(Facts, EveryKeyOfARunsConfigIsAFactOrListedAsIrrelevant) {
  const json schema =
      json::parse(std::ifstream(test::source_path("docs/schema/config.schema.json")));
  json config = to_json(config_with_all_keys());
  // A link has one of three forms.
  RunConfig for_one_gpu;
  for_one_gpu.link = {.scope = LinkScope::kOneGpu};
  config["link"].update(to_json(for_one_gpu).at("link"));
  RunConfig named;
  named.networks = {.clusters = {"a"}, .bandwidths_gbps = {1}, .latencies_us = {1}};
  config["link"].update(to_json(named).at("link"));
  const json facts = facts_of({{"config", config}});
  for (const auto& [key, described] : schema.at("properties").items()) {
    if (only_simulations_read(key) || std::ranges::count(kIrrelevantKeys, key) > 0) continue;
    if (key == "compute_on_gpus") continue;  // A run that uses it stores it as `compute`.
    const json fact = facts.value("config." + key, json());
    EXPECT_FALSE(fact.is_null()) << key << " is neither stored nor in kIrrelevantKeys";
    const json members = described.value("properties", json::object());
    for (const auto& member : members.items())
      EXPECT_TRUE(fact.contains(member.key())) << key << "." << member.key() << " is not stored";
  }
}

TEST(Facts, ADifferenceInAnyFactIsFoundUnlessItIsAllowed) {
  const json facts = facts_of(json::parse(R"({"method": 6, "config": {"graphs": true},
    "setup": {"ranks": 2, "ranks_per_host": [2], "networks": ["net"], "scripts": {"mine": "1"},
      "plan_files": {"p.json": "2"}, "machines": [{"processor": "a", "cores": 2, "gpu": null,
      "memory_bytes": 100, "link_gbps": 1}]},
    "environment": {"settings": {}, "nccl_transport": {"network": "IB"},
      "mergewise": {"version": "1", "git_revision": "a"},
      "gpu": {"driver": "1", "libraries": {"nccl": "2", "cublas": "3", "cudnn": "4"}}}})"));
  for (const auto& [name, value] : facts.items()) {
    json other = facts;
    other[name] = json::array({"another"});
    EXPECT_TRUE(difference_of_facts(facts, other, {})) << name;
    EXPECT_FALSE(difference_of_facts(facts, other, std::array<std::string_view, 1>{name})) << name;
    other.erase(name);
    EXPECT_EQ(difference_of_facts(facts, other, {}).has_value(), name.starts_with("config."))
        << name;
  }
}

}  // namespace
}  // namespace mergewise
