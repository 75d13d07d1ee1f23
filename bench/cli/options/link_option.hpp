// SPDX-License-Identifier: Apache-2.0
// Defines and parses `--link A_US,GBPS` for the commands that can measure over an emulated link.
#pragma once

#include "bench/config/run_config.hpp"

#include <optional>
#include <string>

namespace CLI {
class App;
}

namespace mergewise {

/// `more` ends the help text.
void add_link_option(CLI::App& command, std::string& link, const std::string& more = "");

/// Parses a latency in microseconds and a bandwidth in Gbit/s, such as "8000,2.5". Returns nullopt
/// for "". Throws InputError for invalid text.
[[nodiscard]] std::optional<RunConfig::Link> parse_link(const std::string& text);

}  // namespace mergewise
