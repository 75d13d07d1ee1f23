// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/help/help_commands.hpp"

#include "bench/cli/help/completion.hpp"
#include "bench/cli/help/help.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace mergewise {

Action print_action(std::string text, ExitCode code) {
  return [text = std::move(text), code] {
    fmt::print("{}", text);
    return code;
  };
}

void add_help_commands(CLI::App& app, Action& action) {
  auto* completion = app.add_subcommand(
      "completion",
      "Print a script with which the shell completes commands, flags, models, strategies, "
      "clusters and configs");
  const CLI::Option* shell = completion->add_option("SHELL", "The shell")
                                 ->check(CLI::IsMember({"bash", "zsh", "fish"}))
                                 ->required();
  completion->callback([&action, shell] {
    action = print_action(std::string(completion_script(shell->as<std::string>())));
  });
  auto* help = app.add_subcommand("help", "Print a command's options and examples");
  help->add_option("COMMAND", "The command (default: list all commands)");
  help->callback([&action, &app] { action = print_action(help_text(app)); });
}

std::vector<std::string> normalize_help_request(std::vector<std::string> words) {
  if (words.empty()) return words;
  if (words[0] == kCompleteCommand) {
    if (words.size() > 3 && words[1] == "help") words.erase(words.begin() + 1);
    return words;
  }
  const auto is_flag = [](const std::string& word) { return word.starts_with('-'); };
  const auto request = words[0] == "help" ? words.begin() : std::ranges::find_if(words, is_flag);
  const bool names_command = words.end() - request >= 2 && !is_flag(request[1]);
  if (!names_command || (*request != "help" && *request != "-h" && *request != "--help"))
    return words;
  words.erase(request);
  // Other flags are dropped, since one of them could take --help for its value.
  words.erase(std::ranges::find_if(words, is_flag), words.end());
  words.emplace_back("--help");
  return words;
}

}  // namespace mergewise
