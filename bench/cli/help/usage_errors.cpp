// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/help/usage_errors.hpp"

#include "bench/cli/help/help.hpp"
#include "bench/cli/help/option_info.hpp"
#include "bench/config/other_names.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/shipped_configs.hpp"
#include "bench/loaders/vocabulary.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace mergewise {
namespace {

// Returns the valid value that is nearest to the mistyped one, or "".
std::string nearest_value(const std::string& message) {
  const std::size_t end = message.rfind(" not in {");
  if (const std::size_t begin = message.find(": "); end != std::string::npos && begin + 2 <= end) {
    return nearest(message.substr(begin + 2, end - begin - 2), choices_in(message.substr(end)));
  }
  return "";
}

std::vector<CommandFlag> command_flags(const CLI::App& command) {
  std::vector<CommandFlag> flags;
  for (const CLI::Option* option : shown_options(command)) {
    for (const std::string& name : option->get_lnames()) {
      flags.push_back({.name = name,
                       .choices = choices_in(option->get_type_name()),
                       .is_used_up = option->count() > 0 && name != "option"});
    }
  }
  return flags;
}

// A short flag may have its value attached, as in -n20.
std::string name_of_flag(const std::string& flag, std::size_t dashes) {
  const std::string name = flag.substr(dashes);
  return dashes == 1 ? name.substr(0, name.find_first_of("0123456789")) : name;
}

// Returns the message about the first flag that the command does not have, or "".
std::string unknown_flag(const CLI::App& command) {
  for (const std::string& word : command.remaining()) {
    const std::string flag = word.substr(0, word.find('='));
    const std::size_t dashes = flag.find_first_not_of('-');
    if (dashes == 0 || dashes == std::string::npos) continue;
    const bool is_number = dashes == 1 && std::isalpha(static_cast<unsigned char>(flag[1])) == 0;
    if (is_number) continue;
    // The program without commands has Google Benchmark's flags, so this one is mistyped.
    const bool is_own_kind = command.get_parent() == nullptr && flag.starts_with("--benchmark");
    return fmt::format(
        "not expected: {}{}", excerpt(flag),
        is_own_kind ? "" : flag_hint(name_of_flag(flag, dashes), command_flags(command)));
  }
  return "";
}

std::string extra_words(const CLI::App& command) {
  const std::vector<std::string> words = command.remaining();
  const CLI::Option* flag = command.get_option_no_throw("--json");
  const bool names_output = flag != nullptr && flag->count() > 0 && words[0].ends_with(".json") &&
                            command.get_option_no_throw("--out") != nullptr;
  return "not expected: " + excerpt(join(words, " ")) +
         (names_output ? fmt::format(": {}", kJsonTakesNoFile) : "");
}

// Returns the command that takes this config, or "".
std::string command_of_config(const std::string& word) {
  if (word.ends_with(".yaml") || word.ends_with(".yml")) return "run";
  for (const ShippedConfig& config : shipped_configs()) {
    if (config.id == as_id(word)) return config.command == "simulate" ? "simulate" : "run";
  }
  return "";
}

// Returns the words with the command that they lack, or nothing.
std::vector<std::string> with_meant_command(const CLI::App& program,
                                            std::span<const std::string> typed) {
  std::vector<std::string> words(typed.begin(), typed.end());
  const std::string first = words[0].substr(0, words[0].find('='));
  const auto preceded_by = [&](std::initializer_list<std::string> start) {
    words.insert(words.begin(), start);
    return words;
  };
  if (first == "bench" || first == "benchmark" || first == "measure" || first == "--list") {
    words[0] = first == "--list" ? "list" : "run";
    return words;
  }
  if (first.starts_with('-')) {
    const bool belongs_to_run =
        program.get_option_no_throw(first) == nullptr &&
        find_subcommand(program, "run")->get_option_no_throw(first) != nullptr;
    const bool names_a_command = std::ranges::any_of(
        words, [&](const std::string& word) { return find_subcommand(program, word) != nullptr; });
    return belongs_to_run && !names_a_command ? preceded_by({"run"}) : std::vector<std::string>();
  }
  try {
    if (const std::string command = command_of_config(first); !command.empty())
      return preceded_by({command});
    const std::vector<std::string> models = vocabulary().models;
    if (std::ranges::contains(models, spelled_as(first, models)))
      return preceded_by({"run", "--model"});
  } catch (const InputError&) {
    return {};  // The binary was moved away from its data files.
  }
  return {};
}

}  // namespace

std::string unknown_command(const CLI::App& app, std::span<const std::string> words) {
  const std::vector<std::string> names = subcommand_names(app);
  if (names.empty() || words.empty()) return "";
  if (const CLI::App* below = find_subcommand(app, words[0]))
    return unknown_command(*below, words.subspan(1));
  std::vector<std::string> meant;
  if (app.get_parent() == nullptr) meant = with_meant_command(app, words);
  if (meant.empty()) {
    if (words[0].starts_with('-')) return "";
    const std::string hint = command_hint(words[0], names);
    return fmt::format("unknown command '{}'{} Valid: {}", excerpt(words[0]),
                       hint.empty() ? "." : hint, join(names));
  }
  for (std::string& word : meant) word = shell_word(excerpt(word));
  return fmt::format("unknown command '{}', did you mean `mergewise {}`?", excerpt(words[0]),
                     join(meant, " "));
}

std::string usage_error(const CLI::App& command, const CLI::ParseError& error) {
  std::string message = error.what();
  const bool has_extra_words = dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr;
  if (const std::vector<std::string> names = subcommand_names(command); !names.empty()) {
    message = "expected a command: " + join(names);
  } else if (const std::string unknown = unknown_flag(command); !unknown.empty()) {
    message = unknown;
  } else if (has_extra_words && !command.remaining().empty()) {
    message = extra_words(command);  // CLI11 lists the words backwards.
  } else if (const std::string hint = nearest_value(message); !hint.empty()) {
    message += fmt::format(", did you mean '{}'?", hint);
  }
  return fmt::format("{}\nusage: {} (see --help)", message, synopsis(command));
}

}  // namespace mergewise
