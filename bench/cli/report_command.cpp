// SPDX-License-Identifier: Apache-2.0
// `mergewise report RESULT --format FORMAT` prints a finished result as its command did. Python has
// the other uses of `report`.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/report_option.hpp"
#include "bench/cli/run/launches.hpp"
#include "bench/cli/run/run_advisor.hpp"
#include "bench/measure/session/result_text.hpp"
#include "bench/measure/terminal/costs_text.hpp"
#include "bench/result/result_reader.hpp"
#include "bench/tools/advice/advice_text.hpp"
#include "bench/tools/advice/simulated/simulation_text.hpp"
#include "bench/tools/advice/stored/stored_result.hpp"
#include "bench/tools/recommend/recommendation.hpp"
#include "bench/verdict/case_rows.hpp"
#include "bench/verdict/decide.hpp"
#include "bench/verdict/versus.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <memory>

namespace mergewise {
namespace {

constexpr const char* kSummary = "summary";

// Of a directory with both files, this takes the newer one, as the page does.
std::filesystem::path file_to_print(const std::filesystem::path& path) {
  std::error_code missing;
  if (!std::filesystem::is_directory(path, missing)) return path;
  const auto written = [&](const char* name) {
    return std::filesystem::last_write_time(path / name, missing);
  };
  if (written("launches.json") > written("result.json")) return path / "launches.json";
  if (!std::filesystem::exists(path / "result.json", missing) &&
      std::filesystem::exists(path / "launch-1", missing)) {
    throw InputError(fmt::format("{} has launches but no launches.json: run `mergewise rank` on it",
                                 path.string()));
  }
  return path / "result.json";
}

std::string measured_text(const Result& result, const std::filesystem::path& file,
                          bool is_summary) {
  const bool is_recommendation = result.name == kRecommendationName;
  Screen screen = is_recommendation ? recommendation_screen(result) : result_screen(result);
  if (!is_summary) {
    const std::string costs = is_recommendation ? "" : costs_text(result, file);
    return screen_text(
        screen, result_details(result, advice_text(*result.advice, AdviceLength::kBrief), costs));
  }
  screen.advice = asked_advice(result, false, owner_of_stored(result.name));
  return screen_text(screen);
}

ExitCode print_result(const std::filesystem::path& path, const std::string& format,
                      const std::string& baseline) {
  const std::filesystem::path file = file_to_print(path);
  if (file.filename().string().starts_with("launches")) {
    print_launches(file, {.format = format == kSummary ? "table" : format,
                          .verbose = format == "table",
                          .baseline = baseline});
    return ExitCode::kOk;
  }
  Result result = read_with_verdict(file);
  add_versus(result.verdict, StepEvidence(result.cases, result.simulated), baseline);
  if (format == kVerdictFormat) {
    print_verdict(result.verdict);
    return ExitCode::kOk;
  }
  complete_advice(result, file);
  if (!result.complete)
    print_notes({file.string() + " is not complete, because its run stopped early"});
  if (format == "json") {
    nlohmann::json document = read_result_document(file);
    if (!baseline.empty()) document["verdict"] = to_json(result.verdict);
    fmt::print("{}\n", document.dump(2));
  } else if (is_row_format(format)) {
    fmt::print("{}", case_rows(result, result.verdict, format));
  } else if (result.simulated) {
    fmt::print("{}", simulation_text(result, format != kSummary));
  } else {
    fmt::print("{}", measured_text(result, file, format == kSummary));
  }
  return ExitCode::kOk;
}

}  // namespace

void add_report_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand("report");
  const auto path = std::make_shared<std::string>();
  const auto format = std::make_shared<std::string>("table");
  command->add_option("RESULT", *path, "A result.json, its directory, or a directory of launches")
      ->required();
  command->add_option("--format", *format)
      ->check(CLI::IsMember({kSummary, "table", "json", "csv", "markdown", kVerdictFormat}));
  add_json_flag(*command, *format);
  const auto baseline = std::make_shared<std::string>();
  add_baseline_option(*command, *baseline);
  command->callback([&action, path, format, baseline] {
    action = [path, format, baseline] { return print_result(*path, *format, *baseline); };
  });
}

}  // namespace mergewise
