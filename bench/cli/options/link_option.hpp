// SPDX-License-Identifier: Apache-2.0
// Defines and parses `--link A_US,GBPS` for the commands that can measure over an emulated link.
#pragma once

#include "bench/runtime/collective/emulated_link.hpp"

#include <optional>
#include <string>

namespace CLI {
class App;
}

namespace mergewise {

void add_link_option(CLI::App& command, std::string& link);

/// Parses a latency in microseconds and a bandwidth in Gbit/s, such as "8000,2.5". Returns nullopt
/// for "". Throws InputError for invalid text.
[[nodiscard]] std::optional<LinkModel> parse_link(const std::string& text);

}  // namespace mergewise
