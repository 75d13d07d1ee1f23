// SPDX-License-Identifier: Apache-2.0
#include "bench/backend/gpu_module.hpp"

#include "bench/core/error.hpp"
#include "bench/prepare/data_folder.hpp"

#include <dlfcn.h>
#include <fmt/format.h>

namespace mergewise {
namespace {

/// What cannot be done without a module, and where it is built.
struct Purpose {
  const char* consequence;
  const char* made;
};
constexpr Purpose kGpu{"no GPU can be used", "where nvcc is"};
constexpr Purpose kActivity{"no activity of GPUs can be recorded", "where nvcc and cupti.h are"};

// From "libnccl.so.2: cannot open shared object file: No such file or directory".
[[noreturn]] void refuse(const char* consequence, const std::filesystem::path& file,
                         const std::string& reason) {
  const std::size_t end = reason.find(": cannot open shared object file");
  if (end == std::string::npos) {
    throw UnsupportedError(fmt::format("{}: {} cannot be loaded ({}): install the program again",
                                       consequence, file.string(), reason));
  }
  throw UnsupportedError(
      fmt::format("{}: {} is not found: install it, or name its folder in LD_LIBRARY_PATH",
                  consequence, reason.substr(0, end)));
}

// Of the NCCL that a module was loaded with, if it has one.
void check_nccl(const char* consequence, void* library) {
  constexpr int kOldest = 22800;
  void* const function = library == nullptr ? nullptr : dlsym(library, "ncclGetVersion");
  int version = 0;
  if (function == nullptr || reinterpret_cast<int (*)(int*)>(function)(&version) != 0 ||
      version >= kOldest)
    return;
  Dl_info place{};
  dladdr(function, &place);
  const int major = version < 10000 ? 1000 : 10000;  // NCCL counts differently since 2.9.
  throw UnsupportedError(fmt::format(
      "{}: NCCL 2.28 or later is needed, found {}.{}.{} at {}: install a later one, and name its "
      "folder first in LD_LIBRARY_PATH",
      consequence, version / major, version % major / 100, version % 100, place.dli_fname));
}

template <typename Function>
Function* load(const Purpose& purpose, const std::filesystem::path& file, const char* name) {
  if (!std::filesystem::exists(file)) {
    throw UnsupportedError(fmt::format(
        "{}: there is no {}: build the program {}, and keep lib/ beside bin/ when you move it",
        purpose.consequence, file.string(), purpose.made));
  }
  // A full path: the dynamic linker looks nowhere else.
  void* const library = dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr) {
    const std::string reason = dlerror();
    // An old NCCL lacks functions, but tells its version as long as nothing asks for those.
    check_nccl(purpose.consequence, dlopen(file.c_str(), RTLD_LAZY | RTLD_LOCAL));
    refuse(purpose.consequence, file, reason);
  }
  check_nccl(purpose.consequence, library);
  void* const function = dlsym(library, name);
  if (function == nullptr) refuse(purpose.consequence, file, dlerror());
  return reinterpret_cast<Function*>(function);
}

}  // namespace

const GpuModule& load_gpu_module(const std::filesystem::path& file) {
  return *load<GpuModuleFunction>(kGpu, file, kGpuModuleFunction)();
}

const GpuModule& load_gpu_module() {
  return load_gpu_module(modules_folder() / "mergewise_gpu.so");
}

ActivityModuleFunction* load_activity_module() {
  return load<ActivityModuleFunction>(kActivity, modules_folder() / "mergewise_cupti.so",
                                      kActivityModuleFunction);
}

}  // namespace mergewise
