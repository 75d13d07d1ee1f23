// SPDX-License-Identifier: Apache-2.0
// What the help says beside the options: the groups of commands and options, and the examples.
#pragma once

#include <span>
#include <string_view>

namespace mergewise {

struct CommandSummary {
  std::string_view heading;
  std::string_view name;
  std::string_view summary;
};

/// Returns the commands in the order of the top help.
[[nodiscard]] std::span<const CommandSummary> command_summaries();

struct OptionGroup {
  std::string_view heading;
  std::string_view flags;  ///< with spaces between them
};

/// Returns the groups in the help of a command such as "mergewise run". Most commands have none.
[[nodiscard]] std::span<const OptionGroup> option_groups(std::string_view command);

struct HelpExample {
  std::string_view command;  ///< whose help shows it, such as "import timings"
  std::string_view comment;
  std::string_view line;
};

/// Returns the examples of the commands that the binary implements.
[[nodiscard]] std::span<const HelpExample> help_examples();

}  // namespace mergewise
