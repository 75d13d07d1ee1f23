// SPDX-License-Identifier: Apache-2.0
// `mergewise compare`, `ab` and `history`: they are written in Python (reports/mergewise_track).
#include "bench/app/commands.hpp"
#include "bench/app/report_option.hpp"
#include "bench/result/report_page.hpp"

#include <CLI/CLI.hpp>

#include <utility>

namespace mergewise {
namespace {

constexpr std::pair<const char*, const char*> kTrackingCommands[] = {
    {"compare", "Say which cases got slower between two sets of results, or which plans changed"},
    {"ab", "Run two commands in random pairs, and say which cases the new one made slower"},
    {"history", "Keep results over time in one file, and find steps and slow drift"}};

}  // namespace

void add_tracking_commands(CLI::App& app) {
  for (const auto& [name, summary] : kTrackingCommands) app.add_subcommand(name, summary);
}

Action tracking_action(const std::vector<std::string>& arguments) {
  for (const auto& command : kTrackingCommands) {
    if (arguments.empty() || arguments[0] != command.first) continue;
    return
        [arguments]() -> ExitCode { become_report_command(arguments, report_command_folders()); };
  }
  return {};
}

}  // namespace mergewise
