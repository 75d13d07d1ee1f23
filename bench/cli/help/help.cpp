// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/help/help.hpp"

#include "bench/cli/help/catalog.hpp"
#include "bench/cli/help/option_info.hpp"
#include "bench/core/error.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <sstream>

namespace mergewise {
namespace {

constexpr std::size_t kWidestHelp = 100;
constexpr std::size_t kWidestTerm = 22;  // A longer one gets a line of its own.

struct HelpEntry {
  std::string heading;
  std::string term;
  std::string text;
};

std::size_t help_columns() { return std::min(output_columns(), kWidestHelp); }

std::string paragraphs(const std::string& text) {
  std::string wrapped;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with(' ')) line = join(wrap_words(line, help_columns(), help_columns()), "\n");
    wrapped += line + "\n";
  }
  return wrapped;
}

// Prints the entries in two columns, with a heading wherever it changes.
std::string sections(const std::vector<HelpEntry>& entries) {
  std::size_t column = 0;
  for (const HelpEntry& entry : entries) column = std::max(column, entry.term.size());
  column = std::min(column, kWidestTerm) + 4;
  const std::string new_line = "\n" + std::string(column, ' ');
  const std::size_t room = help_columns() - column;
  std::string text;
  std::string_view heading;
  for (const HelpEntry& entry : entries) {
    if (entry.heading != heading) text += "\n" + paragraphs(entry.heading + ":");
    heading = entry.heading;
    text += entry.term.size() + 4 <= column ? fmt::format("  {:{}}", entry.term, column - 2)
                                            : "  " + entry.term + new_line;
    text += join(wrap_words(entry.text, room, room), new_line) + "\n";
  }
  return text;
}

// A program without commands has the help of a command.
bool is_main_program(const CLI::App& command) {
  return command.get_parent() == nullptr && !subcommand_names(command).empty();
}

std::vector<HelpEntry> command_entries(const CLI::App& command) {
  std::vector<HelpEntry> entries;
  if (is_main_program(command)) {
    for (const auto& [heading, name, summary] : command_summaries())
      entries.push_back({std::string(heading), std::string(name), std::string(summary)});
    return entries;
  }
  for (const CLI::App* below : command.get_subcommands({})) {
    entries.push_back({"Commands", below->get_name(), below->get_description()});
  }
  return entries;
}

std::string argument_term(const CLI::Option& option) {
  const std::string name = value_name(option) + (option.get_items_expected_max() > 1 ? "..." : "");
  return option.get_required() ? name : "[" + name + "]";
}

HelpEntry option_entry(const CLI::Option& option) {
  const std::vector<std::string> choices = choices_in(option.get_type_name());
  std::string text = option.get_description();
  if (option.get_positional() && !choices.empty()) text += ": " + join(choices);
  std::string preset =
      option.get_envname().empty() ? option.get_default_str() : option.get_envname();
  if (preset.starts_with('[')) preset = preset.substr(1, preset.size() - 2);
  if (!preset.empty() && !value_name(option).empty()) text += " (default: " + preset + ")";
  if (option.get_positional()) return {"Arguments", argument_term(option), text};
  const std::string value = choices.empty() ? value_name(option) : join(choices, "|");
  return {option.get_group(), join(flags_of(option)) + (value.empty() ? "" : " " + value), text};
}

// Returns a name such as "mergewise import timings".
std::string full_name(const CLI::App& command) {
  const CLI::App* parent = command.get_parent();
  return (parent == nullptr ? "" : full_name(*parent) + " ") + command.get_name();
}

std::string option_sections(const CLI::App& command) {
  std::vector<HelpEntry> arguments;
  std::vector<HelpEntry> options;
  std::vector<const CLI::Option*> left = shown_options(command);
  std::vector<HelpEntry> grouped;
  for (const OptionGroup& group : option_groups(full_name(command))) {
    std::istringstream flags{std::string(group.flags)};
    for (std::string flag; flags >> flag;) {
      const CLI::Option* option = command.get_option(flag);
      grouped.push_back(option_entry(*option));
      grouped.back().heading = group.heading;
      std::erase(left, option);
    }
  }
  for (const CLI::Option* option : left)
    (option->get_positional() ? arguments : options).push_back(option_entry(*option));
  std::ranges::stable_partition(options,
                                [](const HelpEntry& entry) { return entry.heading == "Options"; });
  options.insert_range(options.begin(), grouped);
  return sections(arguments) + sections(options);
}

std::string examples_section(const CLI::App& command) {
  std::string text;
  for (const HelpExample& example : help_examples()) {
    if (full_name(command) != fmt::format("mergewise {}", example.command)) continue;
    text += fmt::format("  # {}\n  {}\n", example.comment, example.line);
  }
  return text.empty() ? "" : "\nExamples:\n" + text;
}

// Returns "" if the binary was moved away from its data files.
std::string manual_line() {
  try {
    return "Manual: " + (configs_directory().parent_path() / "docs").string() + "\n";
  } catch (const InputError&) {
    return "";
  }
}

}  // namespace

std::string help_text(const CLI::App& command) {
  // Only the Python commands find regressions, and they print their own help.
  const std::string exit_codes = paragraphs(
      fmt::format("Exit codes: 0 success, {}2 bad input or usage, 3 run or verification failed.",
                  is_main_program(command) ? "1 regression found, " : ""));
  // Below several screens of options, nobody would find the examples.
  const bool is_long = !option_groups(full_name(command)).empty();
  const std::string examples = examples_section(command);
  std::string text = paragraphs(command.get_description() + ".") + "\nUsage: " + synopsis(command) +
                     "\n" + (is_long ? examples : "") + sections(command_entries(command)) +
                     option_sections(command);
  if (!command.get_footer().empty()) text += "\n" + paragraphs(command.get_footer());
  text += (is_long ? "" : examples) + "\n" + exit_codes;
  if (!is_main_program(command)) return text;
  return text + manual_line() + "Start with: mergewise run demo\n";
}

const CLI::App& chosen_command(const CLI::App& app) {
  const std::vector<CLI::App*> parsed = app.get_subcommands();
  return parsed.empty() ? app : chosen_command(*parsed.front());
}

std::string synopsis(const CLI::App& command) {
  std::string text = full_name(command);
  text += subcommand_names(command).empty() ? " [OPTIONS]" : " COMMAND [OPTIONS]";
  for (const CLI::Option* option : shown_options(command)) {
    if (option->get_positional()) text += " " + argument_term(*option);
  }
  return text;
}

}  // namespace mergewise
