// SPDX-License-Identifier: Apache-2.0
// Formats the help. python/mergewise_cli/command_line.py gives the Python commands the same look.
#pragma once

#include <string>

namespace CLI {
class App;
}  // namespace CLI

namespace mergewise {

/// Returns the help of the program or of one command. Indented lines of a command's footer are
/// code, and are not wrapped.
[[nodiscard]] std::string help_text(const CLI::App& command);

/// Returns the innermost command that the parser has reached.
[[nodiscard]] const CLI::App& chosen_command(const CLI::App& app);

/// Returns a text such as "mergewise run [OPTIONS] [CONFIG]".
[[nodiscard]] std::string synopsis(const CLI::App& command);

}  // namespace mergewise
