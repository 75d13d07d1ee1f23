// SPDX-License-Identifier: Apache-2.0
#include "bench/result/result_reader.hpp"

#include "bench/config/node.hpp"
#include "bench/core/child_process.hpp"
#include "bench/result/upgrade.hpp"
#include "tests/support/paths.hpp"
#include "tests/temporary_directory.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <set>

namespace mergewise {
namespace {

using nlohmann::json;

std::string unpacked(const std::filesystem::path& file) {
  if (file.extension() == ".json") return read_file(file, kDataLimits);
  const ChildResult child = run_program_as_child(
      {file.extension() == ".xz" ? "xz" : "gzip", "-dc", file}, {now() + 60'000'000'000});
  EXPECT_TRUE(child.succeeded()) << file << ": " << child.errors;
  return child.output;
}

// An archive holds its results in maps.
void collect_results(json document, std::vector<json>& results) {
  if (!document.is_object()) return;
  if (document.value("schema", json()) == kResultSchema) {
    results.push_back(std::move(document));
    return;
  }
  for (json& value : document) collect_results(std::move(value), results);
}

std::vector<json> results_of_the_repository() {
  std::vector<json> results;
  for (const char* root : {"tests/golden", "docs/measurements"}) {
    for (const auto& entry :
         std::filesystem::recursive_directory_iterator(test::source_path(root))) {
      if (entry.path().extension() == ".json" || entry.path().stem().extension() == ".json")
        collect_results(json::parse(unpacked(entry), nullptr, false), results);
    }
  }
  return results;
}

// Null is no value, and an earlier build may lack keys.
void find_lost_values(const json& stored, const json& again, const std::string& path,
                      std::set<std::string>& lost) {
  if (stored.is_null() || stored == again) return;
  if (stored.is_object() && again.is_object()) {
    for (const auto& [key, value] : stored.items())
      find_lost_values(value, again.value(key, json()), path + "/" + key, lost);
  } else if (stored.is_array() && again.is_array() && stored.size() == again.size()) {
    for (std::size_t i = 0; i < stored.size(); ++i)
      find_lost_values(stored[i], again[i], path, lost);
  } else {
    lost.insert(path);
  }
}

// It follows from a case's stored times, and older builds were kinder.
void drop_judgement_of_host(json& result) {
  for (json& record : result.at("cases")) {
    std::erase(record.at("flags").get_ref<json::array_t&>(), json("host_bound"));
    record.erase("trust");
  }
}

TEST(ReadResult, ReturnsEveryValueOfEveryStoredResult) {
  std::size_t cases = 0;
  for (json& stored : results_of_the_repository()) {
    const Result result = result_from(stored);
    cases += result.cases.size();
    // These judge the cases, so each build derives them by its own rules.
    for (const char* key : {"verdict", "conclusion", "comparisons", "low_power", "trust", "facts"})
      stored.erase(key);
    json again = to_json(result);
    if (result.method < 15 && result.config->value("device", "") == "cuda") {
      drop_judgement_of_host(stored);
      drop_judgement_of_host(again);
    }
    std::set<std::string> lost;
    find_lost_values(stored, again, "", lost);
    if (result.method == 1) {
      lost.erase("/cases/breakdown/exposed_ns");
      lost.erase("/cases/breakdown/hidden_ns");
    }
    EXPECT_THAT(lost, testing::IsEmpty()) << result.name << " of " << result.started;
  }
  EXPECT_GE(cases, 677U);
}

json first_release() {
  return json::parse(unpacked(test::source_path("tests/golden/old_results/d3b4bf1/result.json")));
}

TEST(Upgrade, GivesAnOldGpuRunTheSettingsThatItWasMeasuredWith) {
  json document = first_release();
  document["config"]["device"] = "cuda";
  document["config"]["compute"].erase("priority");
  upgrade(document);
  EXPECT_EQ(document["method"], 1);
  EXPECT_EQ(document["config"]["nccl"]["uneven_shards"], "grouped");
  EXPECT_EQ(document["config"]["compute"]["priority"], "normal");
}

TEST(Upgrade, CountsCommunicationDuringCompressionAsHidden) {
  json document = first_release();
  document["cases"][0]["breakdown"].update(json::parse(R"({"busy_ns": 50, "hidden_ns": 10,
      "exposed_ns": 40, "labels_ns": {"pack": 30, "transfer": 15, "wait": 5}})"));
  const Breakdown parts = result_from(document).cases[0].recorded.breakdown.value();
  EXPECT_EQ(parts.hidden_ns, 30);
  EXPECT_EQ(parts.exposed_ns, 20);
}

// No stored result has these keys, and the emulated GPUs have no CUPTI.
TEST(ReadResult, ReturnsWhatOnlyRealGpusRecord) {
  const json recorded = json::parse(R"({"launches": {"graph_ns": 1, "pieces_ns": 2},
    "account": {"tax_ns": 3, "objection": "they differ",
      "device": {"iteration_ns": 9, "compute_ns": 6, "busy_ns": 5, "exposed_ns": 1, "hidden_ns": 4},
      "events": {"iteration_ns": 8, "compute_ns": 7, "busy_ns": 4, "exposed_ns": 3, "hidden_ns": 1}},
    "clocks": {"sm_mhz": 900, "max_sm_mhz": 1590, "memory_mhz": null, "power_limit_w": 70.5,
      "throttled_by": ["sw_power_cap"], "readings": 2}})");
  json document = first_release();
  document["cases"][0].update(recorded);
  const json again = to_json(result_from(document))["cases"][0];
  for (const auto& [key, value] : recorded.items()) EXPECT_EQ(again.at(key), value) << key;
}

TEST(ReadResult, KeepsAFlagThatOnlyAnotherBuildKnows) {
  json document = first_release();
  document["cases"][0]["flags"] = {"of_tomorrow", "drift"};
  const Result result = result_from(document);
  EXPECT_TRUE(result.cases[0].outcome.flags.has(Flag::kDrift));
  EXPECT_EQ(to_json(result)["cases"][0]["flags"], document["cases"][0]["flags"]);
}

TEST(ReadResult, NamesADamagedFileAndTheDamage) {
  const TemporaryDirectory directory;
  const std::filesystem::path file = directory.path() / "result.json";
  const auto expect_damage = [&](const std::string& text, const char* words) {
    write_file(file, text);
    EXPECT_THAT([&] { (void)read_result(file); },
                testing::ThrowsMessage<DamagedResult>(
                    testing::AllOf(testing::HasSubstr(file.string()), testing::HasSubstr(words))));
  };
  const auto edited = [](const char* patch) {
    return first_release().patch(json::array({json::parse(patch)})).dump();
  };
  expect_damage(edited(R"({"op": "remove", "path": "/cases/0/summary/median_ns"})"), "median_ns");
  expect_damage(edited(R"({"op": "replace", "path": "/cases/0/status", "value": "fine"})"),
                "'fine'");
  expect_damage(edited(R"({"op": "replace", "path": "/cases/0/profile", "value": "gone"})"),
                "'gone'");
  expect_damage(edited(R"({"op": "replace", "path": "/cases/0/samples_ns", "value": 1})"), "type");
  expect_damage(R"(["\"]]", )" + std::string(100, '['), "nested too deeply");
}

}  // namespace
}  // namespace mergewise
