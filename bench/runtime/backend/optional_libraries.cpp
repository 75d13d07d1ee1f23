// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/optional_libraries.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/backend/python_libraries.hpp"

#include <dlfcn.h>
#include <fmt/format.h>

#include <filesystem>

namespace mergewise {
namespace {

void* open_file(const std::filesystem::path& file) {
  return dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
}

void* open_anywhere(const std::string& name) {
  if (void* const library = open_file(name)) return library;
  for (const auto& file : find_python_libraries(name)) {
    if (void* const library = open_file(file)) return library;
  }
  return nullptr;
}

// The portable wheel's module is not linked to its libraries, which are loaded globally instead.
template <typename Function>
Function* loaded_function(void* module, const char* name) {
  void* const linked = dlsym(module, name);
  return reinterpret_cast<Function*>(linked != nullptr ? linked : dlsym(RTLD_DEFAULT, name));
}

}  // namespace

void* open_cudnn(void* module) {
  if (dlsym(module, "cudnnCreate") != nullptr) return module;
  void* const library = open_anywhere("libcudnn.so.9");
  void* const cuda_version = library == nullptr ? nullptr : dlsym(library, "cudnnGetCudartVersion");
  Dl_info place{};
  if (cuda_version == nullptr || dladdr(cuda_version, &place) == 0) {
    throw UnsupportedError("libcudnn.so.9 is not found (PyTorch's packages have it)");
  }
  // cuDNN loads these at their first use, and aborts the process if one is missing.
  const auto directory = std::filesystem::path(place.dli_fname).parent_path();
  const auto require = [&](const std::string& name) {
    if (open_file(directory / name) != nullptr || open_anywhere(name) != nullptr) return;
    throw UnsupportedError(fmt::format("cuDNN needs {}, which cannot be loaded", name));
  };
  for (const char* part : {"graph", "ops", "cnn"}) require(fmt::format("libcudnn_{}.so.9", part));
  const std::string cublas =
      fmt::format("libcublasLt.so.{}", reinterpret_cast<std::size_t (*)()>(cuda_version)() / 1000);
  if (open_file(cublas) == nullptr) require(cublas);
  return library;
}

void* open_nvml(void* module) {
  return dlsym(module, "nvmlInit_v2") != nullptr ? module : open_file("libnvidia-ml.so.1");
}

std::string loaded_nccl_version(void* module) {
  auto* const get = loaded_function<int(int*)>(module, "ncclGetVersion");
  int version = 0;
  if (get == nullptr || get(&version) != 0) return "";
  return fmt::format("{}.{}.{}", version / 10000, version / 100 % 100, version % 100);
}

std::string loaded_cublas_version(void* module) {
  auto* const get = loaded_function<int(int, int*)>(module, "cublasGetProperty");
  int major = 0;
  int minor = 0;
  int patch = 0;
  if (get == nullptr || get(0, &major) != 0 || get(1, &minor) != 0 || get(2, &patch) != 0)
    return "";
  return fmt::format("{}.{}.{}", major, minor, patch);
}

}  // namespace mergewise
