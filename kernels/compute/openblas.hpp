// SPDX-License-Identifier: Apache-2.0
// Loads OpenBLAS when the first GEMM needs it. If it were linked, it would start threads and
// reserve memory before main(), in every command.
#pragma once

#include <cblas.h>

#include <string>

namespace mergewise {

struct OpenBlas {
  decltype(&cblas_sgemm) sgemm;
  decltype(&openblas_set_num_threads) set_num_threads;
  decltype(&openblas_get_num_threads) get_num_threads;
  decltype(&openblas_get_config) get_config;
  decltype(&openblas_get_corename) get_corename;
};

/// Returns the library, which stays loaded. Its kernels use the CPU's vector units, unless
/// OPENBLAS_CORETYPE names others. The first call may change the environment for a moment, and
/// later ones are thread-safe. Throws UnsupportedError if the library cannot be loaded.
[[nodiscard]] const OpenBlas& openblas();
/// Returns a text such as "OpenBLAS 0.3.21, Haswell kernels". Throws like openblas().
[[nodiscard]] std::string blas_description();

}  // namespace mergewise
