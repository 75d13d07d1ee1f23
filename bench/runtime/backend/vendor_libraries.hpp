// SPDX-License-Identifier: Apache-2.0
// Asks which GPU driver this host has, to choose among NVIDIA's libraries before any is loaded. The
// modules of the portable wheel are not linked to them, and work with those of CUDA 12 and 13.
#pragma once

#include <dlfcn.h>

#include <filesystem>
#include <vector>

namespace mergewise {

/// Calls a function of a library that dlopen() loaded. Returns whether it exists and returned 0.
template <typename... Arguments>
bool call_driver(void* driver, const char* name, Arguments... arguments) {
  auto* const function = reinterpret_cast<int (*)(Arguments...)>(dlsym(driver, name));
  return function != nullptr && function(arguments...) == 0;
}

struct NvidiaDriver {
  int cuda = 0;                     ///< the newest CUDA that it runs, such as 12040; 0 without one
  std::vector<int> capabilities{};  ///< of the visible GPUs, where 75 stands for 7.5

  [[nodiscard]] bool has_blackwell() const;  ///< or a later GPU, which needs CUDA 12.8 or later
};
[[nodiscard]] NvidiaDriver query_nvidia_driver();

/// Returns the major versions of CUDA whose libraries run on this driver and all its GPUs, the
/// preferred one first.
[[nodiscard]] std::vector<int> usable_cuda_versions(const NvidiaDriver& driver);

/// Throws UnsupportedError if the host has AMD's GPU driver and not NVIDIA's. Call it before
/// reporting that something of NVIDIA's is missing, because installing that would not help there.
void reject_rocm(const std::filesystem::path& root = "/");

}  // namespace mergewise
