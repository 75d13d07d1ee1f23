// SPDX-License-Identifier: Apache-2.0
// Defines the option `--compressor` for the commands that take it. parse_compressors() parses its
// values.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace mergewise {

/// Adds the option, which may be repeated. `description` starts its help text.
void add_compressor_option(CLI::App& command, std::vector<std::string>& texts,
                           const std::string& description);

}  // namespace mergewise
