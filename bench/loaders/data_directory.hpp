// SPDX-License-Identifier: Apache-2.0
// Locates the running binary and the files that are installed with it.
#pragma once

#include <filesystem>
#include <vector>

namespace mergewise {

/// Returns the path of the running binary with symlinks resolved. It is empty without /proc.
[[nodiscard]] std::filesystem::path program_file();
/// Returns the checkout that the binary was built from. It is empty in an installed binary.
[[nodiscard]] std::filesystem::path source_directory();
/// Returns where mergewise-report and mergewise-export may be installed, apart from PATH. The
/// checkout's environment comes last.
[[nodiscard]] std::vector<std::filesystem::path> python_command_directories();

/// Returns the directory that contains accelerators/ and clusters/. It is
/// ../share/mergewise/configs relative to the binary, or else configs/ in the checkout. Throws
/// InputError, naming the first, if neither exists.
[[nodiscard]] std::filesystem::path configs_directory();
[[nodiscard]] std::filesystem::path accelerators_directory();
[[nodiscard]] std::filesystem::path clusters_directory();
/// Returns the directory of the loadable GPU modules, which is ../lib relative to the binary. It
/// may not exist.
[[nodiscard]] std::filesystem::path modules_directory();

}  // namespace mergewise
