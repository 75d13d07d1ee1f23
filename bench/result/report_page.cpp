// SPDX-License-Identifier: Apache-2.0
#include "bench/result/report_page.hpp"

#include "bench/core/child_process.hpp"
#include "bench/core/error.hpp"
#include "bench/result/result_directory.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>

namespace mergewise {
namespace {

constexpr const char* kReportCommand = "mergewise-report";

std::string find_report_command(const std::vector<std::filesystem::path>& directories) {
  for (const std::filesystem::path& directory : directories) {
    if (::access((directory / kReportCommand).c_str(), X_OK) == 0)
      return directory / kReportCommand;
  }
  return kReportCommand;
}

std::string not_started(const std::string& command, int error) {
  return fmt::format(
      "{} cannot be started ({}): install it with `pip install BUNDLE/*.whl` or `pip "
      "install CLONE`, and put it on PATH",
      command, std::strerror(error));
}

}  // namespace

std::filesystem::path report_file(const std::filesystem::path& result) {
  const std::string stem = result.stem();
  const std::string kind = stem.substr(0, stem.find('-'));
  const bool ours = kind == "result" || kind == "launches";
  return result.parent_path() /
         (ours ? "report" + stem.substr(kind.size()) + ".html" : stem + ".report.html");
}

void make_report(const std::filesystem::path& result, const std::string& baseline,
                 const std::vector<std::filesystem::path>& directories,
                 const std::function<bool()>& stop) {
  const std::string command = find_report_command(directories);
  const auto input = std::filesystem::absolute(result);  // A leading '-' would be an option.
  const auto page = report_file(input);
  keep_foreign_file(page);
  constexpr Stamp kTimeout = 600'000'000'000;
  std::vector<std::string> words{command, "html", input, "-o", page};
  if (!baseline.empty()) words.push_back("--baseline=" + baseline);
  const ChildResult child = run_program_as_child(words, {now() + kTimeout, stop});
  if (child.kind == ChildResult::Kind::kNotStarted)
    throw BackendError(not_started(command, child.code));
  // Its standard output is dropped, since ours may be JSON.
  std::fputs(child.errors.c_str(), stderr);
  if (child.succeeded() && std::filesystem::exists(page)) return;
  throw BackendError(fmt::format("`{} html` failed or was stopped: try it by hand on {}", command,
                                 result.string()));
}

void exec_report_command(std::vector<std::string> arguments,
                         const std::vector<std::filesystem::path>& directories) {
  arguments.insert(arguments.begin(), find_report_command(directories));
  ::execvp(arguments[0].c_str(), argv_of(arguments).data());
  throw UnsupportedError(not_started(arguments[0], errno));
}

}  // namespace mergewise
