// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/gpu_module.hpp"

#include "bench/core/error.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/runtime/backend/python_libraries.hpp"
#include "bench/runtime/backend/vendor_libraries.hpp"

#include <dlfcn.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <string_view>

namespace mergewise {
namespace {

/// Message fragments that say what fails without a module, and where the module can be built.
struct Purpose {
  const char* consequence;
  const char* made;
  std::string_view
      left_out{};  ///< why this build has no such module, if it found something unusable
};
constexpr Purpose kGpu{"no GPU can be used", "where nvcc is", MERGEWISE_NO_GPU_REASON};
constexpr Purpose kActivity{"no activity of GPUs can be recorded", "where nvcc and cupti.h are"};

// The portable wheel's modules are not linked to NVIDIA's libraries, so the binary loads those
// first.
#ifdef MERGEWISE_UNLINKED_CUDA
constexpr bool kUnlinked = true;
#else
constexpr bool kUnlinked = false;
#endif

// Extracts the name from "libnccl.so.2: cannot open shared object file: No such file or directory".
std::string missing_library(const std::string& reason) {
  const std::size_t end = reason.find(": cannot open shared object file");
  return end == std::string::npos ? "" : reason.substr(0, end);
}

[[noreturn]] void throw_load_error(const char* consequence, const std::filesystem::path& file,
                                   const std::string& reason) {
  const std::string missing = missing_library(reason);
  if (missing.empty()) {
    // A library from conda can need a newer libstdc++ than the one that this program has loaded.
    const char* const fix = !reason.contains("libstdc++.so")
                                ? "reinstall mergewise"
                                : "name the directory of a newer libstdc++ in LD_LIBRARY_PATH";
    throw UnsupportedError(
        fmt::format("{}: {} cannot be loaded ({}): {}", consequence, file.string(), reason, fix));
  }
  throw UnsupportedError(
      fmt::format("{}: {} is not found: install it, or name its directory in LD_LIBRARY_PATH",
                  consequence, missing));
}

// Throws UnsupportedError if the module was loaded with an NCCL that is too old.
void check_nccl(const char* consequence, void* library) {
  constexpr int kMinVersion = 21900;
  void* const function = library == nullptr ? nullptr : dlsym(library, "ncclGetVersion");
  int version = 0;
  if (function == nullptr || reinterpret_cast<int (*)(int*)>(function)(&version) != 0 ||
      version >= kMinVersion)
    return;
  Dl_info place{};
  dladdr(function, &place);
  const int major = version < 10000 ? 1000 : 10000;  // NCCL counts differently since 2.9.
  throw UnsupportedError(fmt::format(
      "{}: NCCL 2.19 or later is needed, found {}.{}.{} at {}: install a later one, and name its "
      "directory first in LD_LIBRARY_PATH",
      consequence, version / major, version % major / 100, version % 100, place.dli_fname));
}

// A library that is loaded already serves whatever needs its name, so those that the dynamic linker
// misses are loaded from among Python's packages, one after the other. If `optional` is set, it
// returns null where the file itself is not found.
void* open_module(const char* consequence, const std::filesystem::path& file,
                  bool optional = false) {
  for (std::string before;;) {
    // A full path: the dynamic linker looks nowhere else.
    if (void* const library = dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL)) return library;
    const std::string reason = dlerror();
    const std::string missing = missing_library(reason);
    const auto found =
        missing.empty() || missing == before ? std::nullopt : find_python_library(missing);
    if (!found) {
      if (optional && missing == file.string()) return nullptr;
      // An old NCCL lacks functions, but tells its version as long as nothing asks for those.
      check_nccl(consequence, dlopen(file.c_str(), RTLD_LAZY | RTLD_LOCAL));
      throw_load_error(consequence, file, reason);
    }
    if (dlopen(found->c_str(), RTLD_NOW | RTLD_LOCAL) == nullptr)
      throw_load_error(consequence, *found, dlerror());
    before = missing;
  }
}

// Lets modules that are loaded later call the library that is loaded as `name`.
void share_symbols(const std::string& name) {
  dlopen(name.c_str(), RTLD_NOW | RTLD_NOLOAD | RTLD_GLOBAL);
}

// Loads `stem`.so.12 or `stem`.so.13, whichever is installed and runs on this driver and its GPUs.
void* open_cuda_library(const char* consequence, const char* stem, const NvidiaDriver& driver) {
  std::vector<std::string> names;
  for (const int version : usable_cuda_versions(driver)) {
    names.push_back(fmt::format("{}.so.{}", stem, version));
    if (void* const library = open_module(consequence, names.back(), true)) {
      share_symbols(names.back());
      return library;
    }
  }
  throw UnsupportedError(fmt::format(
      "{}: {} is not found{}: install it, or name its directory in LD_LIBRARY_PATH", consequence,
      fmt::join(names, " or "),
      names.size() == 1 ? ", and that of CUDA 13 needs driver 580 and compute capability 7.5"
                        : ""));
}

// Throws UnsupportedError if the host has a GPU that this cuBLAS is too old for.
void check_cublas(const char* consequence, void* library, const NvidiaDriver& driver) {
  auto* const property = reinterpret_cast<int (*)(int, int*)>(dlsym(library, "cublasGetProperty"));
  int major = 0;
  int minor = 0;
  if (!driver.has_blackwell() || property == nullptr || property(0, &major) != 0 ||
      property(1, &minor) != 0 || major > 12 || minor >= 8)
    return;
  throw UnsupportedError(fmt::format(
      "{}: Blackwell and later GPUs need cuBLAS 12.8 or later, found {}.{}: install a later one, "
      "and name its directory first in LD_LIBRARY_PATH",
      consequence, major, minor));
}

void open_unlinked_libraries(const char* consequence, const std::filesystem::path& module) {
  const NvidiaDriver driver = query_nvidia_driver();
  if (module.filename() == "mergewise_cupti.so") {
    open_cuda_library(consequence, "libcupti", driver);
    return;
  }
  check_nccl(consequence, open_module(consequence, "libnccl.so.2"));
  share_symbols("libnccl.so.2");
  check_cublas(consequence, open_cuda_library(consequence, "libcublas", driver), driver);
}

template <typename Function>
Function* load(const Purpose& purpose, const std::filesystem::path& file, const char* name) {
  if (!std::filesystem::exists(file)) {
    if (!purpose.left_out.empty()) {
      throw UnsupportedError(
          fmt::format("{}: there is no {}, because the build reported \"{}\": fix that and build "
                      "again (docs/install.md)",
                      purpose.consequence, file.string(), purpose.left_out));
    }
    throw UnsupportedError(fmt::format(
        "{}: there is no {}: run `ci/build.sh release mergewise` or `pip install .` in a clone {}, "
        "and keep lib/ beside bin/ when you move it",
        purpose.consequence, file.string(), purpose.made));
  }
  if (kUnlinked) open_unlinked_libraries(purpose.consequence, file);
  void* const library = open_module(purpose.consequence, file);
  check_nccl(purpose.consequence, library);
  void* const function = dlsym(library, name);
  if (function == nullptr) throw_load_error(purpose.consequence, file, dlerror());
  return reinterpret_cast<Function*>(function);
}

}  // namespace

const GpuModule& load_gpu_module(const std::filesystem::path& file) {
  return *load<GpuModuleFunction>(kGpu, file, kGpuModuleFunction)();
}

const GpuModule& load_gpu_module() {
  try {
    return load_gpu_module(modules_directory() / "mergewise_gpu.so");
  } catch (const UnsupportedError&) {
    reject_rocm();
    throw;
  }
}

ActivityModuleFunction* load_activity_module() {
  return load<ActivityModuleFunction>(kActivity, modules_directory() / "mergewise_cupti.so",
                                      kActivityModuleFunction);
}

}  // namespace mergewise
