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
#include <map>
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
    for (const auto& [purpose, name, summary] : command_summaries()) {
      entries.push_back(
          {fmt::format("Commands to {}", purpose), std::string(name), std::string(summary)});
    }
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

std::string option_sections(const CLI::App& command) {
  std::vector<HelpEntry> arguments;
  std::vector<HelpEntry> options;
  for (const CLI::Option* option : shown_options(command)) {
    (option->get_positional() ? arguments : options).push_back(option_entry(*option));
  }
  std::stable_partition(options.begin(), options.end(),
                        [](const HelpEntry& entry) { return entry.heading == "Options"; });
  return sections(arguments) + sections(options);
}

// Returns a name such as "mergewise import timings".
std::string full_name(const CLI::App& command) {
  const CLI::App* parent = command.get_parent();
  return (parent == nullptr ? "" : full_name(*parent) + " ") + command.get_name();
}

std::string synopsis(const CLI::App& command) {
  std::string text = full_name(command);
  text += subcommand_names(command).empty() ? " [OPTIONS]" : " COMMAND [OPTIONS]";
  for (const CLI::Option* option : shown_options(command)) {
    if (option->get_positional()) text += " " + argument_term(*option);
  }
  return text;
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

// Returns the valid value that is nearest to the mistyped one, or "".
std::string nearest_value(const std::string& message) {
  const std::size_t end = message.rfind(" not in {");
  if (const std::size_t begin = message.find(": "); end != std::string::npos && begin + 2 <= end) {
    return nearest(message.substr(begin + 2, end - begin - 2), choices_in(message.substr(end)));
  }
  return "";
}

// Returns the name of the flag that the user probably meant and has not given yet, or "". Names
// have no leading dashes, which would count as letters that match.
std::string meant_flag(const CLI::App& command, const std::string& typed) {
  static const std::multimap<std::string, std::string> kOtherNames{
      {"bandwidth", "network-gbps"},
      {"gbps", "network-gbps"},
      {"network", "network-gbps"},
      {"latency", "network-latency-us"},
      {"gpus", "ranks"},
      {"num_gpus", "ranks"},
      {"world_size", "ranks"},
      {"hosts", "nodes"},
      {"num_nodes", "nodes"},
      {"nproc_per_node", "gpus-per-node"},
      {"batch_size", "batch"},
      {"seq_len", "sequence-length"},
      {"seq_length", "sequence-length"},
      {"precision", "arithmetic"},
      {"dtype", "arithmetic"},
      {"grad_accum", "accumulation"},
      {"gradient_accumulation_steps", "accumulation"},
      {"file", "model"},
      {"bandwidth", "link"},
      {"latency", "link"},
      {"runs", "launches"},
      {"repeat", "launches"},
      {"repeats", "launches"},
      {"repetitions", "launches"},
      {"trials", "launches"},
      {"iterations", "samples"},
      {"iters", "samples"},
      {"steps", "samples"},
      {"bucket_cap_mb", "bucket-cap-mb"},
      {"bucket_cap_mb", "option bucket_cap_mb=N"},
      {"ddp_bucket_size", "option bucket_size=N"},
      {"use_distributed_optimizer", "option distributed_optimizer=true"},
      {"reduce_bucket_size", "option reduce_bucket_size=N"},
      {"cycle_time", "option cycle_ns=5ms"},
      {"cycle_time_ms", "option cycle_ns=5ms"},
      {"fusion_threshold", "option fusion_bytes=64MiB"},
      {"fusion_threshold_mb", "option fusion_bytes=64MiB"}};
  std::vector<std::string> names;
  for (const CLI::Option* option : shown_options(command)) {
    if (option->count() > 0 && !option->check_lname("option")) continue;
    names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
  }
  if (std::string spelled = spelled_as(typed, names); spelled != typed) return spelled;
  std::string id = as_id(typed);
  if (!kOtherNames.contains(id) && id.find("bucket") != std::string::npos) id = "bucket_cap_mb";
  const auto [first, last] = kOtherNames.equal_range(id);
  for (auto other = first; other != last; ++other) {
    const std::string& meant = other->second;
    if (std::ranges::count(names, meant.substr(0, meant.find(' '))) > 0) return meant;
  }
  // The word is no typo, so a flag that only looks like it would mislead.
  return first == last ? nearest(typed, names) : "";
}

constexpr const char* kWhichCommand =
    "Use `run` to compare the strategies on this machine or cluster, `recommend` to measure which "
    "DDP buckets suit one model there, and `simulate` to predict either for hardware that you only "
    "describe.";

// Returns the message about the first flag that the command does not have, or "".
std::string unknown_flag(const CLI::App& command) {
  for (const std::string& word : command.remaining()) {
    if (!word.starts_with("--") || word == "--") continue;
    const std::string flag = word.substr(0, word.find('='));
    const std::string meant = meant_flag(command, flag.substr(2));
    return fmt::format("not expected: {}{}", excerpt(flag),
                       meant.empty() ? "" : fmt::format(", did you mean '--{}'?", meant));
  }
  return "";
}

}  // namespace

std::string help_text(const CLI::App& command) {
  // Only the Python commands find regressions, and they print their own help.
  const std::string exit_codes = paragraphs(
      fmt::format("Exit codes: 0 success, {}2 bad input or usage, 3 run or verification failed.",
                  is_main_program(command) ? "1 regression found, " : ""));
  std::string text = paragraphs(command.get_description() + ".") + "\nUsage: " + synopsis(command) +
                     "\n" + sections(command_entries(command)) + option_sections(command);
  if (!command.get_footer().empty()) text += "\n" + paragraphs(command.get_footer());
  if (!is_main_program(command)) {
    return text + examples_section(command) + "\n" + exit_codes;
  }
  return text + "\n" + paragraphs(kWhichCommand) + "\n" + exit_codes + manual_line() +
         "Start with: mergewise run demo\n";
}

const CLI::App& chosen_command(const CLI::App& app) {
  const std::vector<CLI::App*> parsed = app.get_subcommands();
  return parsed.empty() ? app : chosen_command(*parsed.front());
}

std::string unknown_command(const CLI::App& app, std::span<const std::string> words) {
  const std::vector<std::string> names = subcommand_names(app);
  if (names.empty() || words.empty() || words[0].starts_with('-')) return "";
  const CLI::App* below = find_subcommand(app, words[0]);
  return below == nullptr ? unknown_name("command", words[0], names)
                          : unknown_command(*below, words.subspan(1));
}

std::string usage_error(const CLI::App& command, const CLI::ParseError& error) {
  std::string message = error.what();
  if (const std::vector<std::string> names = subcommand_names(command); !names.empty()) {
    message = "expected a command: " + join(names);
  } else if (const std::string unknown = unknown_flag(command); !unknown.empty()) {
    message = unknown;
  } else if (error.get_name() == "ExtrasError" && !command.remaining().empty()) {
    // CLI11 lists the words backwards.
    message = "not expected: " + excerpt(join(command.remaining(), " "));
  } else if (const std::string hint = nearest_value(message); !hint.empty()) {
    message += fmt::format(", did you mean '{}'?", hint);
  }
  return fmt::format("{}\nusage: {} (see --help)", message, synopsis(command));
}

}  // namespace mergewise
