// SPDX-License-Identifier: Apache-2.0
// Defines `--no-report`, and creates the report.html that commands write next to their result.
#pragma once

#include "bench/cli/commands.hpp"

#include <filesystem>
#include <string>

namespace mergewise {

/// Adds `--no-report`. Initializes `wanted` from MERGEWISE_REPORT, and clears it when the flag is
/// parsed.
void add_report_option(CLI::App& command, bool& wanted);

/// Creates the report and prints its path, to stderr unless `format` is "table". A failure only
/// prints a note.
void write_report_page(const std::filesystem::path& result, const std::string& format,
                       const std::string& baseline = "");

/// Adds --baseline, which names a further strategy to compare with.
void add_baseline_option(CLI::App& command, std::string& baseline);

}  // namespace mergewise
