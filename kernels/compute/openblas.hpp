// SPDX-License-Identifier: Apache-2.0
// OpenBLAS, loaded when the first product needs it. Linked, it would start threads and reserve
// memory before main(), in every command.
#pragma once

#include <cblas.h>

namespace mergewise {

struct OpenBlas {
  decltype(&cblas_sgemm) sgemm;
  decltype(&openblas_set_num_threads) set_num_threads;
  decltype(&openblas_get_num_threads) get_num_threads;
  decltype(&openblas_get_config) get_config;
  decltype(&openblas_get_corename) get_corename;
};

/// It stays loaded. Thread-safe. Throws UnsupportedError where it cannot be loaded.
[[nodiscard]] const OpenBlas& openblas();

}  // namespace mergewise
