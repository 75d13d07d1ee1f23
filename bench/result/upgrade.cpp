// SPDX-License-Identifier: Apache-2.0
#include "bench/result/upgrade.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/result/facts.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

using nlohmann::json;

// The first methods whose files need no such step.
constexpr int kMethodOfHiddenCompression = 2;
constexpr int kMethodOfPaddingInPlace = 6;
constexpr int kMethodOfStoredNeeds = 10;

// Builds that lacked these keys did what these values do.
void upgrade_config(json& config, int method) {
  json complete = json::parse(R"({"accumulation": 1, "activity": false, "buffers": "slice",
    "compute": {"precision": "fp32", "priority": "normal"}, "grad_dtype": "fp32", "graphs": false,
    "nvtx": "off", "placement": "spread"})");
  complete.update(config, true);
  config = std::move(complete);
  if (!is_gpu(config.value("device", ""))) return;
  if (method < kMethodOfPaddingInPlace) config["nccl"].emplace("uneven_shards", "grouped");
  if (config["compute"].value("mode", "") == "gemm") config["compute"].emplace("host", "none");
}

// A case on all ranks names their hosts.
void upgrade_setup(json& setup, const json& cases) {
  if (setup.contains("ranks_per_host")) return;
  for (const json& record : cases) {
    if (record.at("ranks") == setup.value("ranks", json()) && record.contains("hosts"))
      setup["ranks_per_host"] = ranks_per_host(record["hosts"].get<std::vector<std::string>>());
  }
}

// Communication during compression counted as exposed. The labels are right.
void upgrade_hidden_time(json& breakdown) {
  const json& labels = breakdown.at("labels_ns");
  if (!(labels.value("pack", json()) > 0)) return;
  const double exposed = labels.at("transfer").get<double>() + labels.at("wait").get<double>();
  const double hidden = breakdown.at("busy_ns").get<double>() - exposed;
  if (hidden <= breakdown.at("hidden_ns").get<double>() + 1) return;
  breakdown["hidden_ns"] = hidden;
  breakdown["exposed_ns"] = exposed;
}

void add_needs(json& record) {
  const json& plan = record.at("plan");
  if (record.contains("needs") || plan.is_null()) return;
  const bool is_plain = !plan.contains("sends") && !plan.contains("chunking") &&
                        plan.value("collective", "") != name_of(Collective::kReduceScatter);
  if (record.value("updates_by_bucket", record.at("strategy") == "dear")) {
    record["needs"] = name_of(PlanNeeds::kNoClipping);
  } else if (!is_plain) {
    record["needs"] = name_of(PlanNeeds::kOtherRuntime);
  }
}

// `ranks` counted the processes, also where one GPU stood for more.
void add_running_ranks(json& record) {
  if (record.contains("running_ranks")) return;
  record["running_ranks"] = record.at("ranks");
  if (record.at("link").is_object()) record["ranks"] = record["link"].at("ranks");
}

void add_accumulation(json& record, const json& document) {
  const json::json_pointer profile = json::json_pointer("/profiles") / record.value("profile", "");
  if (document.contains(profile))
    record.at("workload").emplace("accumulation", document[profile].value("accumulation", 1));
}

void upgrade_case(json& record, int method, bool simulated) {
  if (!simulated) add_running_ranks(record);
  if (method < kMethodOfStoredNeeds) add_needs(record);
  if (method < kMethodOfHiddenCompression && !record.at("breakdown").is_null())
    upgrade_hidden_time(record["breakdown"]);
  // Runs predicted a type that they did not send.
  if (!simulated && !record.contains("gathered_dtype") && record.at("plan").is_object())
    record["plan"].erase("gather_dtype");
  // Simulations knew only the sum of a rank's state.
  if (const auto memory = record.find("memory"); memory != record.end()) {
    memory->emplace("state_bytes", json(memory->at("needed_bytes")));
    memory->emplace("lower_bound", true);
  }
}

}  // namespace

void upgrade(json& document) {
  document.emplace("method", 1);
  const int method = document["method"];
  const bool simulated = document.at("simulated");
  if (!simulated && !document.value("config", json()).empty())
    upgrade_config(document["config"], method);
  if (document.value("setup", json()).is_object())
    upgrade_setup(document["setup"], document.at("cases"));
  for (json& record : document.at("cases")) {
    upgrade_case(record, method, simulated);
    add_accumulation(record, document);
  }
}

std::vector<std::filesystem::path> pooled_results(const Node& launches) {
  std::vector<std::filesystem::path> results;
  if (const auto listed = launches.find("results")) {
    for (const Node& name : listed->as_list()) results.emplace_back(name.text());
    return results;
  }
  // Earlier builds stored only their number.
  const std::int64_t count = launches.at("launches").as_integer(1, 1000);
  for (int i = 1; i <= count; ++i) results.emplace_back(fmt::format("launch-{}/result.json", i));
  return results;
}

}  // namespace mergewise
