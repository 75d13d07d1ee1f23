// SPDX-License-Identifier: Apache-2.0
// Checks output paths before a command does any work. The functions throw InputError with the path
// and the option that selects it.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

/// Creates the `--out` directory and checks that it is writable.
void prepare_output_directory(const std::filesystem::path& directory);

/// Checks that `file`, which `option` selects, can be written. An empty path is accepted.
void check_output_file(const std::filesystem::path& file, const std::string& option);

/// Rejects an output that is the same file as one of the inputs, under any name. Empty paths are
/// ignored.
void check_not_input(const std::filesystem::path& file, const std::string& option,
                     const std::vector<std::filesystem::path>& inputs);

}  // namespace mergewise
