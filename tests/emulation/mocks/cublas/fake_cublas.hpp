// SPDX-License-Identifier: Apache-2.0
// Lets tests inspect the mock cuBLAS, which runs on the streams of tests/emulation/mocks/cuda.
// FakeGpus records the cuBLAS calls too, and can make any of them fail.
#pragma once

#include <cublas_v2.h>

#include <cstdint>
#include <vector>

namespace mergewise::fake_cublas {

/// The arguments of one cublasGemmEx() or cublasGemmStridedBatchedEx() call. Matrices are
/// column-major.
struct Product {
  cublasOperation_t a_order = CUBLAS_OP_N;
  cublasOperation_t b_order = CUBLAS_OP_N;
  int m = 0;
  int n = 0;
  int k = 0;
  int lda = 0;
  int ldb = 0;
  int ldc = 0;
  std::int64_t a_stride = 0;
  std::int64_t b_stride = 0;
  std::int64_t c_stride = 0;
  int count = 1;
  float beta = 0;
  cudaDataType_t type = CUDA_R_32F;  ///< of all three
  cublasComputeType_t compute = CUBLAS_COMPUTE_32F;
  const void* a = nullptr;
  const void* b = nullptr;
  const void* c = nullptr;
};

/// Returns the GEMMs that were recorded since the last call, and clears the record.
[[nodiscard]] std::vector<Product> take_gemms();
/// Handles that were made and not destroyed.
[[nodiscard]] int handles();

}  // namespace mergewise::fake_cublas
