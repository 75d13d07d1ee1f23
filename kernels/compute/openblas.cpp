// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/openblas.hpp"

#include "bench/core/error.hpp"

#include <dlfcn.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <string_view>

namespace mergewise {
namespace {

using Library = std::unique_ptr<void, decltype([](void* handle) { dlclose(handle); })>;

Library open_library() {
  // Try the soname first, so that a bundle finds its own copy.
  Library library(dlopen("libopenblas.so.0", RTLD_NOW | RTLD_LOCAL));
  return library ? std::move(library) : Library(dlopen(MERGEWISE_OPENBLAS, RTLD_NOW | RTLD_LOCAL));
}

// OpenBLAS looks a CPU up by its model number. On one that is newer than itself, it takes kernels
// without AVX2, which are four times slower. Returns the name of the right ones then, or null.
const char* better_kernels([[maybe_unused]] std::string_view chosen) {
#if defined(__x86_64__)
  constexpr std::string_view kFallbacks[]{"Katmai",  "Prescott",  "Core2",
                                          "Nehalem", "Barcelona", "Sandybridge"};
  const bool has_avx2 = __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma");
  if (has_avx2 && std::ranges::contains(kFallbacks, chosen))
    return __builtin_cpu_supports("avx512vl") ? "SkylakeX" : "Haswell";
#endif
  return nullptr;
}

OpenBlas functions_of(void* library) {
  const auto find = [library]<typename Function>(Function*& function, const char* name) {
    function = library == nullptr ? nullptr : reinterpret_cast<Function*>(dlsym(library, name));
    if (function != nullptr) return;
    throw UnsupportedError(fmt::format(
        "real GEMMs need OpenBLAS, which cannot be loaded ({}): install it, or allow more memory",
        dlerror()));
  };
  OpenBlas blas{};
  find(blas.sgemm, "cblas_sgemm");
  find(blas.set_num_threads, "openblas_set_num_threads");
  find(blas.get_num_threads, "openblas_get_num_threads");
  find(blas.get_config, "openblas_get_config");
  find(blas.get_corename, "openblas_get_corename");
  return blas;
}

// The library reads the variable only while it is loaded. It must not stay set, because a result
// records it as the user's.
OpenBlas load_openblas() {
  constexpr const char* kVariable = "OPENBLAS_CORETYPE";
  Library library = open_library();
  const char* const kernels = better_kernels(functions_of(library.get()).get_corename());
  if (kernels != nullptr && std::getenv(kVariable) == nullptr) {
    library.reset();
    setenv(kVariable, kernels, 1);
    library = open_library();
    unsetenv(kVariable);
  }
  return functions_of(library.release());
}

}  // namespace

const OpenBlas& openblas() {
  static const OpenBlas kLoaded = load_openblas();
  return kLoaded;
}

std::string blas_description() {
  const std::string config = openblas().get_config();  // "OpenBLAS 0.3.21 NO_LAPACKE ..."
  const std::size_t version = config.find(' ', config.find(' ') + 1);
  return fmt::format("{}, {} kernels", config.substr(0, version), openblas().get_corename());
}

}  // namespace mergewise
