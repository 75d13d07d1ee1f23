// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl_conf.hpp"

#include <pwd.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <vector>

namespace mergewise {
namespace {

// NCCL takes the home directory from the user database. In a container, only HOME may know it.
std::vector<std::string> nccl_files() {
  std::vector<std::string> files;
  if (const char* own = std::getenv("NCCL_CONF_FILE"); own != nullptr && *own != '\0') {
    files.emplace_back(own);
  } else {
    if (const passwd* user = getpwuid(getuid()))
      files.push_back(std::string(user->pw_dir) + "/.nccl.conf");
    if (const char* home = std::getenv("HOME")) files.push_back(std::string(home) + "/.nccl.conf");
  }
  files.emplace_back("/etc/nccl.conf");
  return files;
}

}  // namespace

std::map<std::string, std::string> nccl_file_settings() {
  std::map<std::string, std::string> settings;
  for (const std::string& path : nccl_files()) {
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);) {
      if (line.ends_with('\r')) line.pop_back();
      const std::size_t split = line.find('=');
      if (line.starts_with('#') || split == std::string::npos) continue;
      settings.emplace(line.substr(0, split), line.substr(split + 1));
    }
  }
  return settings;
}

std::optional<std::string> nccl_setting(const std::string& name) {
  if (const char* value = std::getenv(name.c_str())) return value;
  const auto settings = nccl_file_settings();
  const auto found = settings.find(name);
  return found != settings.end() ? std::optional(found->second) : std::nullopt;
}

}  // namespace mergewise
