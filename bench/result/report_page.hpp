// SPDX-License-Identifier: Apache-2.0
// Runs the Python command mergewise-report, which turns a result into an HTML report.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the report's path: report.html for result.json and launches.json, report-TIME.html for
/// result-TIME.json, and otherwise STEM.report.html.
[[nodiscard]] std::filesystem::path report_file(const std::filesystem::path& result);

/// Writes report_file(result). It looks for mergewise-report in `directories` and then on PATH, and
/// kills it after ten minutes or when `stop` returns true. Throws BackendError with advice if no
/// report was written.
void make_report(const std::filesystem::path& result, const std::string& baseline,
                 const std::vector<std::filesystem::path>& directories,
                 const std::function<bool()>& stop);

/// Replaces this process with mergewise-report, which is found in the same way. Throws
/// UnsupportedError if it cannot be started.
[[noreturn]] void exec_report_command(std::vector<std::string> arguments,
                                      const std::vector<std::filesystem::path>& directories);

}  // namespace mergewise
