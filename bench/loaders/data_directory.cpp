// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/data_directory.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <cerrno>

namespace mergewise {
namespace {

// Returns the installation prefix, which contains bin/.
std::filesystem::path program_directory() { return program_file().parent_path().parent_path(); }

}  // namespace

std::filesystem::path program_file() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored);
}

std::vector<std::filesystem::path> python_command_directories() {
  // The wheel's launcher script is next to mergewise-report, and passes its own path as argv[0].
  std::vector<std::filesystem::path> directories{
      std::filesystem::path(program_invocation_name).parent_path(), program_file().parent_path()};
  if (!source_directory().empty()) directories.push_back(source_directory() / ".venv/bin");
  std::erase(directories, "");
  return directories;
}

std::filesystem::path configs_directory() {
  std::error_code ignored;
  const auto installed = program_directory() / "share/mergewise/configs";
  if (std::filesystem::is_directory(installed, ignored)) return installed;
  const auto source = source_directory() / "configs";
  if (source.is_absolute() && std::filesystem::is_directory(source, ignored)) return source;
  throw InputError(
      fmt::format("the directory with the descriptions of accelerators and clusters is not at {}: "
                  "keep share/mergewise next to bin/ when you move the binary",
                  installed.string()));
}

std::filesystem::path accelerators_directory() { return configs_directory() / "accelerators"; }
std::filesystem::path clusters_directory() { return configs_directory() / "clusters"; }
std::filesystem::path modules_directory() { return program_directory() / "lib"; }

}  // namespace mergewise
