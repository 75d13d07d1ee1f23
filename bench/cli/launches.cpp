// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/launches.hpp"

#include "bench/core/median.hpp"
#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/core/units.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_directory.hpp"
#include "bench/result/untimed.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <fstream>

namespace mergewise {
namespace {

constexpr const char* kRatioKey = "requested_comm_ratio";

nlohmann::json read_json(const std::filesystem::path& file) {
  std::ifstream stream(file);
  nlohmann::json document = nlohmann::json::parse(stream, nullptr, false);
  if (document.is_discarded()) {
    throw BackendError(fmt::format("{} cannot be read back", file.string()));
  }
  return document;
}

std::string spread_table(const nlohmann::json& comparison) {
  std::vector<std::vector<std::string>> rows;
  for (const auto& entry : comparison["cases"]) {
    std::vector<std::string> medians;
    for (const auto& median_ns : entry["medians_ns"]) {
      medians.push_back(median_ns.is_null() ? "-"
                                            : fmt::format("{:.1f}", median_ns.get<double>() / 1e6));
    }
    std::string strategy = entry["strategy"];
    for (const auto& option : entry["options"].items()) {
      const auto differs = [&](const nlohmann::json& other) {
        return other["strategy"] == entry["strategy"] &&
               other["options"][option.key()] != option.value();
      };
      if (std::none_of(comparison["cases"].begin(), comparison["cases"].end(), differs)) continue;
      strategy += " " + option.key() + "=" + option.value().dump();
    }
    if (entry["compressor"] != "none")
      strategy += " with " + entry["compressor"].get<std::string>();
    if (entry.contains("sweep")) strategy += " " + entry["sweep"].get<std::string>();
    std::string workload = entry["workload"];
    if (entry.contains(kRatioKey))
      workload += fmt::format(" at ratio {}", entry[kRatioKey].get<double>());
    rows.push_back({workload, strategy, fmt::format("{}", entry["ranks"].get<int>()),
                    fmt::format("{}", fmt::join(medians, "  ")),
                    entry["spread"].is_null() ? "-" : percent_text(entry["spread"], 2)});
  }
  return format_table({"workload", "strategy", "ranks", "median of each run, ms", "spread"}, rows,
                      2);
}

}  // namespace

nlohmann::json compare_launches(const std::vector<nlohmann::json>& results) {
  nlohmann::json cases = nlohmann::json::array();
  for (std::size_t i = 0; i < results.at(0)["cases"].size(); ++i) {
    const auto& first = results[0]["cases"][i];
    nlohmann::json medians = nlohmann::json::array();
    std::vector<double> known;
    const bool timed = !why_untimed(first.value("flags", std::vector<std::string>{}));
    for (const auto& result : results) {
      const auto summary = timed ? result.at("cases").at(i).at("summary") : nlohmann::json();
      medians.push_back(summary.is_null() ? nlohmann::json(nullptr) : summary["median_ns"]);
      if (!summary.is_null()) known.push_back(summary["median_ns"].get<double>());
    }
    nlohmann::json spread = nullptr;
    if (known.size() == results.size()) {
      const auto [low, high] = std::minmax_element(known.begin(), known.end());
      spread = (*high - *low) / median(known);
    }
    cases.push_back({{"workload", first["workload"]["name"]},
                     {"batch", first["workload"]["batch"]},
                     {"strategy", first["strategy"]},
                     {"options", first["options"]},
                     {"compressor", first["compressor"]},
                     {"ranks", first["ranks"]},
                     {"medians_ns", medians},
                     {"spread", spread}});
    if (first["workload"].contains(kRatioKey))
      cases.back()[kRatioKey] = first["workload"][kRatioKey];
    if (first.contains("sweep")) cases.back()["sweep"] = first["sweep"];
  }
  return {{"schema", kLaunchesSchema}, {"launches", results.size()}, {"cases", cases}};
}

ExitCode run_launches(int launches, const std::filesystem::path& out, const Launch& launch) {
  const ResultDirectory claimed(out);
  std::vector<nlohmann::json> results;
  std::filesystem::path first_result;
  for (int i = 1; i <= launches; ++i) {
    fmt::print(stderr, "launch {} of {}\n", i, launches);
    const auto directory = claimed.file(fmt::format("launch-{}", i)).replace_extension();
    const ExitCode code = launch(directory, first_result);
    if (i == 1) first_result = directory / "result.json";
    if (code != ExitCode::kOk) return code;
    results.push_back(read_json(directory / "result.json"));
  }
  const nlohmann::json comparison = compare_launches(results);
  const auto file = claimed.file("launches");
  write_file(file, comparison.dump(2));
  fmt::print("\n{}\nLaunches: {}\n", spread_table(comparison), file.string());
  return ExitCode::kOk;
}

}  // namespace mergewise
