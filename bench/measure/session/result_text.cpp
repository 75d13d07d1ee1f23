// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/result_text.hpp"

#include "bench/core/terminal.hpp"
#include "bench/measure/terminal/placement_summary.hpp"
#include "bench/measure/terminal/run_conditions.hpp"
#include "bench/screen/measured_screen.hpp"
#include "bench/verdict/run_text.hpp"

#include <fmt/format.h>

namespace mergewise {
namespace {

Screen screen_with(const Result& result, SkippedCases skipped) {
  Screen screen =
      measured_screen(result, StepEvidence(result.cases, false), result.verdict, skipped);
  screen.conditions = run_conditions(result, result.verdict);
  return screen;
}

}  // namespace

Screen result_screen(const Result& result) { return screen_with(result, SkippedCases::kShown); }

Screen recommendation_screen(const Result& result) {
  Screen screen = screen_with(result, SkippedCases::kLeftOut);
  screen.conditions.job +=
      fmt::format(" Of {} strategies, the baselines and the most promising were measured.",
                  result.cases.size());
  return screen;
}

std::string result_details(const Result& result, const std::string& advice,
                           const std::string& costs) {
  std::string origins = fit_to_terminal(placement_summary(result.cases) + costs);
  if (!origins.empty()) origins += "\n";
  return run_tables(result.cases, result.verdict) + "\n" + origins +
         run_summary(result.cases, result.verdict) + advice;
}

std::filesystem::path report_argument(const std::filesystem::path& file) {
  const bool has_usual_name = file.stem() == "result" || file.stem() == "launches";
  return has_usual_name && file.has_parent_path() ? file.parent_path() : file;
}

}  // namespace mergewise
