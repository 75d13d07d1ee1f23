// SPDX-License-Identifier: Apache-2.0
// `mergewise report RESULT --format FORMAT` prints a finished result as its command did. Python has
// the other uses of `report`.
#include "bench/cli/commands.hpp"
#include "bench/cli/launches.hpp"
#include "bench/measure/session/result_text.hpp"
#include "bench/result/result_reader.hpp"
#include "bench/simulator/advice/advice_text.hpp"
#include "bench/simulator/stored_result.hpp"
#include "bench/simulator/terminal/simulation_summary.hpp"
#include "bench/verdict/case_rows.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <memory>

namespace mergewise {
namespace {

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

ExitCode print_result(const std::filesystem::path& path, const std::string& format) {
  const std::filesystem::path file = file_to_print(path);
  if (file.filename().string().starts_with("launches")) {
    print_launches(file, format);
    return ExitCode::kOk;
  }
  const Result result = finished_result(file);
  if (!result.complete)
    print_notes({file.string() + " is not complete, because its run stopped early"});
  if (format == "json") {
    fmt::print("{}\n", read_result_document(file).dump(2));
  } else if (is_row_format(format)) {
    fmt::print("{}", case_rows(result.cases, result.verdict, format));
  } else if (result.simulated) {
    fmt::print("{}", simulation_text(result, true));
  } else {
    fmt::print("{}", result_text(result, advice_text(*result.advice, AdviceLength::kBrief), ""));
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
  add_case_format_option(*command, *format);
  command->callback([&action, path, format] {
    action = [path, format] { return print_result(*path, *format); };
  });
}

}  // namespace mergewise
