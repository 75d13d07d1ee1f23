// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/python_libraries.hpp"

#include "bench/loaders/data_directory.hpp"

#include <glob.h>

#include <cstdlib>
#include <sstream>
#include <vector>

namespace mergewise {
namespace {

// Relative ones are left out: which code is loaded must not depend on the current directory.
std::vector<std::string> directories_in(const char* variable) {
  const char* const value = std::getenv(variable);
  std::istringstream list(value == nullptr ? "" : value);
  std::vector<std::string> directories;
  for (std::string directory; std::getline(list, directory, ':');) {
    if (directory.starts_with('/')) directories.push_back(directory);
  }
  return directories;
}

void add_matches(std::vector<std::filesystem::path>& files, const std::string& directory,
                 const std::string& pattern) {
  std::string literal;
  for (const char letter : directory) {
    if (std::string_view("*?[\\").contains(letter)) literal += '\\';
    literal += letter;
  }
  glob_t matches{};
  if (glob((literal + pattern).c_str(), 0, nullptr, &matches) == 0)
    files.insert(files.end(), matches.gl_pathv, matches.gl_pathv + matches.gl_pathc);
  globfree(&matches);
}

}  // namespace

std::vector<std::filesystem::path> find_python_libraries(const std::string& name) {
  std::vector<std::filesystem::path> files;
  const std::string library = "/nvidia/*/lib/" + name;
  const std::string installed = "/lib*/python3*/*-packages" + library;
  const std::pair<const char*, std::string> places[] = {{"PYTHONPATH", library},
                                                        {"VIRTUAL_ENV", installed},
                                                        {"CONDA_PREFIX", installed},
                                                        {"HOME", "/.local" + installed},
                                                        {"PATH", "/.." + installed}};
  for (const auto& [variable, pattern] : places) {
    for (const std::string& directory : directories_in(variable)) {
      add_matches(files, directory, pattern);
    }
  }
  // A wheel's binary is in site-packages/mergewise/bin, whether or not its environment is active.
  const auto packages = modules_directory().parent_path().parent_path();
  if (packages.string().ends_with("-packages")) add_matches(files, packages, library);
  return files;
}

std::optional<std::filesystem::path> find_python_library(const std::string& name) {
  const auto files = find_python_libraries(name);
  return files.empty() ? std::nullopt : std::optional(files.front());
}

}  // namespace mergewise
