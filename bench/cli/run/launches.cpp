// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/launches.hpp"

#include "bench/cli/options/report_option.hpp"
#include "bench/cli/run/older_launches.hpp"
#include "bench/config/node.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/text.hpp"
#include "bench/measure/session/result_text.hpp"
#include "bench/measure/terminal/run_conditions.hpp"
#include "bench/result/report_page.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_directory.hpp"
#include "bench/result/upgrade.hpp"
#include "bench/screen/measured_screen.hpp"
#include "bench/verdict/case_rows.hpp"
#include "bench/verdict/pooled_launches.hpp"
#include "bench/verdict/run_text.hpp"
#include "bench/verdict/stored_launch.hpp"
#include "bench/verdict/versus.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <charconv>
#include <map>

namespace mergewise {
namespace {

constexpr std::string_view kLaunchPrefix = "launch-";

std::string launches_json(const PooledLaunches& pooled) {
  return pooled.document->dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

StepEvidence evidence_of(const PooledLaunches& pooled) {
  std::vector<std::span<const CaseRecord>> cases;
  for (const Result& result : pooled.results) cases.emplace_back(result.cases);
  return StepEvidence(cases);
}

std::string pooled_table(const PooledLaunches& pooled, bool verbose, const ScreenPaths& paths) {
  const Result& first = pooled.results.front();
  Screen screen = measured_screen(first, evidence_of(pooled), pooled.verdict, SkippedCases::kShown);
  screen.conditions = run_conditions(first, pooled.verdict);
  screen.warnings[Warning::kUnequalLaunches] = join(pooled.notes, " ");
  screen.paths = paths;
  if (!verbose) return screen_text(screen);
  screen.paths.long_form.clear();
  return screen_text(screen, pooled_summary(pooled.results.front().cases, pooled.verdict));
}

void print_pooled(PooledLaunches pooled, const LaunchesOutput& output, const ScreenPaths& paths) {
  const std::string& format = output.format;
  add_versus(pooled.verdict, evidence_of(pooled), output.baseline);
  if (format == kVerdictFormat) return print_verdict(pooled.verdict);
  if (!output.baseline.empty()) (*pooled.document)["verdict"] = to_json(pooled.verdict);
  if (format != "table") print_notes(pooled.notes);
  if (is_row_format(format)) {
    fmt::print(standard_output(), "{}", case_rows(pooled.results.front(), pooled.verdict, format));
    return;
  }
  fmt::print(
      "{}", format == "json" ? launches_json(pooled) : pooled_table(pooled, output.verbose, paths));
}

void write_pooled(const ResultDirectory& directory,
                  const std::vector<std::filesystem::path>& results, const LaunchesOutput& output,
                  bool check_bandwidth) {
  const std::filesystem::path file = directory.file("launches");
  PooledLaunches pooled = pool_launches(file.parent_path(), results, check_bandwidth);
  const std::filesystem::path older = replace_launches_file(file, launches_json(pooled));
  std::string files = older.empty() ? "" : "Older:    " + older.string() + "\n";
  files += "Launches: " + file.string() + "\n";
  print_pooled(std::move(pooled), output, {.long_form = report_argument(file), .files = files});
  if (output.report) write_report_page(file, output.format, output.baseline);
}

// Scripts upload or open a page in each launch's directory, and a whole one takes seconds to draw.
void link_to_pooled_page(const std::filesystem::path& pooled,
                         const std::vector<std::filesystem::path>& results) {
  constexpr const char* kPage = R"(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>One launch of a Mergewise run</title>
<p>This launch is part of <a href="../report.html">the report of all launches</a>.
For a report of this launch alone, run <code>mergewise report</code> on its directory.</p>
</html>
)";
  if (!std::filesystem::exists(report_file(pooled))) return;
  for (const std::filesystem::path& result : results)
    write_file(report_file(pooled.parent_path() / result), kPage);
}

// Returns the results of all directories launch-N, sorted by N.
std::vector<std::filesystem::path> launches_in(const std::filesystem::path& directory) {
  std::map<std::pair<int, std::string>, std::filesystem::path> found;
  std::error_code failed;
  for (const auto& entry : std::filesystem::directory_iterator(directory, failed)) {
    const std::string name = entry.path().filename();
    if (!name.starts_with(kLaunchPrefix) || !entry.is_directory(failed)) continue;
    const char* const end = name.data() + name.size();
    int number = 0;
    const auto parsed = std::from_chars(name.data() + kLaunchPrefix.size(), end, number);
    if (parsed.ec == std::errc() && parsed.ptr == end)
      found[{number, name}] = std::filesystem::path(name) / "result.json";
  }
  std::vector<std::filesystem::path> results;
  for (const auto& [number, result] : found) results.push_back(result);
  return results;
}

// The directory may still hold the result of an earlier run, so the file must be a newer one.
bool only_cases_failed(const std::filesystem::path& result,
                       std::filesystem::file_time_type before) {
  std::error_code missing;
  if (std::filesystem::last_write_time(result, missing) == before || missing) return false;
  const Result launch = read_launch(result).result;
  return launch.complete && count_with(launch.cases, CaseStatus::kFailed) > 0;
}

}  // namespace

void print_verdict(const StrategyVerdict& verdict) {
  fmt::print("{}\n",
             to_json(verdict).dump(2, ' ', false, nlohmann::json::error_handler_t::replace));
}

ExitCode run_launches(int launches, const std::filesystem::path& out, const LaunchesOutput& output,
                      const Launch& launch) {
  const ResultDirectory claimed(out);
  const bool has_plain_names = claimed.file("launches").stem() == "launches";
  if (has_plain_names) set_launches_aside(claimed.file("launches"), launches_in(out));
  std::vector<std::filesystem::path> results;
  ExitCode worst = ExitCode::kOk;
  for (int i = 1; i <= launches; ++i) {
    const auto directory = claimed.file(fmt::format("{}{}", kLaunchPrefix, i)).replace_extension();
    fmt::print(stderr, "launch {} of {}: {}\n", i, launches, (directory / "result.json").string());
    std::error_code missing;
    const auto written = std::filesystem::last_write_time(directory / "result.json", missing);
    const ExitCode code =
        launch(directory, results.empty() ? "" : directory.parent_path() / results.front());
    if (code != ExitCode::kOk) worst = code;
    if (code != ExitCode::kOk &&
        !(code == ExitCode::kRunFailed && only_cases_failed(directory / "result.json", written))) {
      if (results.size() < 2) return code;
      print_notes({fmt::format("launch {} did not finish, so only those before it are pooled", i)});
      break;
    }
    results.push_back(directory.filename() / "result.json");
  }
  if (output.format == "table") fmt::print("\n");
  write_pooled(claimed, results, output, false);
  if (output.report) link_to_pooled_page(claimed.file("launches"), results);
  return worst;
}

void rank_launches(const std::filesystem::path& directory, const LaunchesOutput& output) {
  const std::vector<std::filesystem::path> results = launches_in(directory);
  if (results.size() < 2) {
    throw InputError(
        fmt::format("{0} has {1}, expected at least two: run one config with --out {0}/launch-1, "
                    "--out {0}/launch-2 and so on",
                    directory.string(), results.empty() ? "no launch" : "one launch"));
  }
  write_pooled(ResultDirectory(directory), results, output, true);
}

void print_launches(const std::filesystem::path& file, const LaunchesOutput& output) {
  const Node root = parse_file(file, kDataLimits);
  const std::vector<std::filesystem::path> results = own_launches(file, pooled_results(root));
  if (results.size() < 2)
    root.fail("fewer than two launches are listed: run `mergewise rank` again");
  const auto is_replaced = [](const auto& result) { return result.stem() != "result"; };
  if (file.stem() == "launches" && std::ranges::any_of(results, is_replaced)) {
    print_notes(
        {fmt::format("these are the last launches that were pooled in {}, and a later run "
                     "there is not among them",
                     report_argument(file).string())});
  }
  print_pooled(pool_launches(file.parent_path(), results, false), output, {});
}

}  // namespace mergewise
