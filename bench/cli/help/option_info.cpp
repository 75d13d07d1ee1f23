// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/help/option_info.hpp"

#include <CLI/CLI.hpp>

#include <cctype>
#include <map>
#include <sstream>

namespace mergewise {

std::vector<const CLI::Option*> shown_options(const CLI::App& command) {
  return command.get_options(
      [](const CLI::Option* option) { return !option->get_group().empty(); });
}

std::vector<std::string> flags_of(const CLI::Option& option) {
  std::vector<std::string> flags;
  for (const std::string& name : option.get_snames()) flags.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) flags.push_back("--" + name);
  return flags;
}

std::vector<std::string> flags_of(const CLI::App& command) {
  std::vector<std::string> flags;
  for (const CLI::Option* option : shown_options(command)) {
    for (const std::string& flag : flags_of(*option)) flags.push_back(flag);
  }
  return flags;
}

std::vector<std::string> subcommand_names(const CLI::App& command) {
  std::vector<std::string> names;
  for (const CLI::App* below : command.get_subcommands({})) names.push_back(below->get_name());
  return names;
}

const CLI::App* find_subcommand(const CLI::App& command, const std::string& name) {
  const auto found =
      command.get_subcommands([&](const CLI::App* below) { return below->get_name() == name; });
  return found.empty() ? nullptr : found.front();
}

std::vector<std::string> choices_in(std::string_view text) {
  const std::size_t open = text.find('{');
  if (open == std::string_view::npos) return {};
  std::vector<std::string> choices;
  std::istringstream list(std::string(text.substr(open + 1, text.find('}', open) - open - 1)));
  for (std::string choice; std::getline(list, choice, ',');) choices.push_back(choice);
  return choices;
}

std::string value_name(const CLI::Option& option) {
  static const std::map<std::string, std::string> kNames{{"--out", "PATH"},
                                                         {"--profile", "FILE"},
                                                         {"--profile-out", "FILE"},
                                                         {"--reference", "DIR"},
                                                         {"--budget", "TIME"},
                                                         {"--timeout", "TIME"},
                                                         {"--largest", "SIZE"},
                                                         {"--link", "A_US,GBPS"},
                                                         {"--option", "NAME=VALUE"},
                                                         {"--nvtx", "LEVEL"},
                                                         {"--variants", "LIST"},
                                                         {"--collectives", "LIST"},
                                                         {"--network-gbps", "GBPS"},
                                                         {"--node-gbps", "GBPS"},
                                                         {"--network-latency-us", "US"},
                                                         {"--strategy-command", "NAME=COMMAND"},
                                                         {"--strategy-timeout", "TIME"}};
  if (option.get_items_expected_max() == 0) return "";
  std::string name = option.get_name();
  if (const auto found = kNames.find(name); found != kNames.end()) return found->second;
  const std::string type = option.get_type_name();
  if (type.starts_with("INT") || type.starts_with("UINT")) return "N";
  name.erase(0, name.find_first_not_of('-'));
  for (char& c : name) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return name;
}

}  // namespace mergewise
