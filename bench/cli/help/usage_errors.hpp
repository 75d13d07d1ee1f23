// SPDX-License-Identifier: Apache-2.0
// Words the errors of a command line, with a hint at what the user probably meant.
#pragma once

#include <span>
#include <string>

namespace CLI {
class App;
class ParseError;
}  // namespace CLI

namespace mergewise {

inline constexpr const char* kJsonTakesNoFile =
    "--json prints to standard output, and --out names the directory for result.json";

/// Returns the message for an unknown command among `words`, or "" if there is none.
[[nodiscard]] std::string unknown_command(const CLI::App& app, std::span<const std::string> words);

/// Returns the message for a command line that does not parse, and a second line with the usage.
[[nodiscard]] std::string usage_error(const CLI::App& command, const CLI::ParseError& error);

}  // namespace mergewise
