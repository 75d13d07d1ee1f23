// SPDX-License-Identifier: Apache-2.0
// Forwards `mergewise compare`, `ab`, `history`, `import nccl-tests` and `report` to the Python
// program mergewise-report, and `mergewise export` to mergewise-export.
#include "bench/cli/commands.hpp"
#include "bench/cli/help/completion.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/exporter.hpp"
#include "bench/result/report_page.hpp"

#include <CLI/CLI.hpp>

#include <algorithm>
#include <cstdlib>

namespace mergewise {
namespace {

constexpr const char* kPythonCommands[] = {"compare", "ab", "history", "report", "export"};

// `report` prints a result without Python, but its help is Python's.
bool prints_a_result(const std::vector<std::string>& words) {
  const auto has = [&](std::string_view flag) {
    return std::ranges::any_of(
        words, [&](const std::string& word) { return word.substr(0, word.find('=')) == flag; });
  };
  return words[0] == "report" && (has("--format") || has("--json")) && !has("--help") && !has("-h");
}

}  // namespace

void add_python_commands(CLI::App& app) {
  for (const char* name : kPythonCommands) {
    if (name != std::string_view("report")) app.add_subcommand(name);
  }
}

Action python_action(std::vector<std::string> words) {
  // The last word of a completion is unfinished, so it names no command yet.
  const bool completes = words.size() > 2 && words[0] == kCompleteCommand;
  if (completes) std::swap(words[0], words[1]);  // The Python programs take the command first.
  if (words.empty() || (!completes && prints_a_result(words))) return {};
  const std::string command = words[0];
  const bool imports_logs = command == "import" && words.size() > (completes ? 3U : 1U) &&
                            as_id(words[completes ? 2 : 1]) == as_id("nccl-tests");
  if (!imports_logs && !std::ranges::contains(kPythonCommands, command)) return {};
  if (command == "report" || command == "export") words.erase(words.begin());
  return [command, words]() -> ExitCode {
    if (command == "export") exec_exporter(words);
    // The page of an older result asks this binary for the advice.
    ::setenv("MERGEWISE_PROGRAM", program_file().c_str(), 0);
    exec_report_command(words, python_command_directories());
  };
}

}  // namespace mergewise
