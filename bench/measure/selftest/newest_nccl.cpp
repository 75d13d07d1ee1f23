// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/newest_nccl.hpp"

#include "bench/runtime/backend/python_libraries.hpp"

#include <dlfcn.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <fstream>
#include <limits>
#include <set>
#include <sstream>

namespace mergewise::selftest {
namespace {

constexpr const char* kNcclFile = "libnccl.so.2";

bool user_chose_nccl() {
  const char* const value = std::getenv("LD_LIBRARY_PATH");
  std::istringstream list(value == nullptr ? "" : value);
  for (std::string directory; std::getline(list, directory, ':');) {
    std::error_code ignored;
    if (std::filesystem::exists(std::filesystem::path(directory) / kNcclFile, ignored)) return true;
  }
  return false;
}

// No function tells NCCL's CUDA version, but its banner does: "NCCL version 2.28.9+cuda13.0".
// Returns 0 if the file has none.
int cuda_of(const char* library) {
  std::ifstream file(library, std::ios::binary);
  while (file.ignore(std::numeric_limits<std::streamsize>::max(), '+')) {
    std::string_view rest = "cuda";
    for (; !rest.empty() && file.peek() == rest.front(); rest.remove_prefix(1)) file.get();
    int major = 0;
    if (rest.empty() && std::isdigit(file.peek()) != 0 && file >> major) return major;
  }
  return 0;
}

// Returns 0 if the library does not suit the driver.
int usable_version(void* library, const NvidiaDriver& driver) {
  int version = 0;
  Dl_info place{};
  if (!call_driver(library, "ncclGetVersion", &version) ||
      dladdr(dlsym(library, "ncclGetVersion"), &place) == 0)
    return 0;
  const std::vector<int> usable = usable_cuda_versions(driver);
  return cuda_of(place.dli_fname) <= *std::max_element(usable.begin(), usable.end()) ? version : 0;
}

}  // namespace

std::filesystem::path better_nccl(const NvidiaDriver& driver) {
  std::vector<std::filesystem::path> files = find_python_libraries(kNcclFile);
  if (files.empty() || user_chose_nccl()) return {};
  // This is a run's order. The bare name also must come first, or it would mean a loaded library.
  files.emplace(files.begin(), kNcclFile);
  std::filesystem::path better;
  int newest = 0;
  std::set<void*> seen;
  for (const auto& file : files) {
    void* const library = dlopen(file.c_str(), RTLD_LAZY | RTLD_LOCAL);
    if (library == nullptr || !seen.insert(library).second) continue;
    const int version = usable_version(library, driver);
    if (version > newest && seen.size() > 1) better = file;
    newest = std::max(newest, version);
  }
  return better;
}

}  // namespace mergewise::selftest
