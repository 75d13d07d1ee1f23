// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/mocks/cublas/fake_cublas.hpp"

#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/half.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"

#include <atomic>
#include <cstddef>
#include <mutex>
#include <numeric>
#include <utility>

struct cublasContext {
  cudaStream_t stream = nullptr;
  bool has_workspace = false;
};

namespace mergewise::fake_cublas {
namespace {

struct State {
  std::mutex mutex;
  std::vector<Product> products;
  std::atomic<int> handles = 0;
};

State& state() {
  static State state;
  return state;
}

cublasStatus_t status(cudaError_t error) {
  return error == cudaSuccess ? CUBLAS_STATUS_SUCCESS : CUBLAS_STATUS_EXECUTION_FAILED;
}

// Reads one element of an array of any supported type.
float load(const void* data, cudaDataType_t type, std::int64_t place) {
  if (type == CUDA_R_32F) return static_cast<const float*>(data)[place];
  const std::uint16_t half = static_cast<const std::uint16_t*>(data)[place];
  return float_of(type == CUDA_R_16F ? bits_from_half(half) : bits_from_bfloat(half));
}

void store(void* data, cudaDataType_t type, std::int64_t place, float value) {
  if (type == CUDA_R_32F) {
    static_cast<float*>(data)[place] = value;
  } else {
    static_cast<std::uint16_t*>(data)[place] =
        type == CUDA_R_16F ? half_from_bits(bits_of(value)) : bfloat_from_bits(bits_of(value));
  }
}

// `lines` lines of k numbers side by side: rows of A, or columns of B.
std::vector<float> lines_of(const void* data, cudaDataType_t type, std::int64_t begin, int lines,
                            int k, std::int64_t to_line, std::int64_t to_next) {
  std::vector<float> result;
  for (int line = 0; line < lines; ++line) {
    for (int l = 0; l < k; ++l) {
      result.push_back(load(data, type, begin + line * to_line + l * to_next));
    }
  }
  return result;
}

void multiply(const Product& p, const void* a_data, const void* b_data, void* c_data) {
  const bool a_by_rows = p.a_order == CUBLAS_OP_T;
  const bool b_by_rows = p.b_order == CUBLAS_OP_T;
  for (std::int64_t i = 0; i < p.count; ++i) {
    const std::vector<float> a = lines_of(a_data, p.type, i * p.a_stride, p.m, p.k,
                                          a_by_rows ? p.lda : 1, a_by_rows ? 1 : p.lda);
    const std::vector<float> b = lines_of(b_data, p.type, i * p.b_stride, p.n, p.k,
                                          b_by_rows ? 1 : p.ldb, b_by_rows ? p.ldb : 1);
    for (std::int64_t column = 0; column < p.n; ++column) {
      for (std::int64_t row = 0; row < p.m; ++row) {
        const std::int64_t place = i * p.c_stride + column * p.ldc + row;
        const float before = p.beta == 0 ? 0 : p.beta * load(c_data, p.type, place);
        store(c_data, p.type, place,
              std::inner_product(a.data() + row * p.k, a.data() + (row + 1) * p.k,
                                 b.data() + column * p.k, before));
      }
      const std::int64_t size = p.type == CUDA_R_32F ? 4 : 2;
      fake_cuda::mark_written(
          static_cast<std::byte*>(c_data) + (i * p.c_stride + column * p.ldc) * size, p.m * size);
    }
  }
}

bool is_sound(const Product& p) {
  const auto fits = [](cublasOperation_t order, int rows, int columns, int leading) {
    return leading >= (order == CUBLAS_OP_N ? rows : columns);
  };
  return p.m > 0 && p.n > 0 && p.k > 0 && p.count > 0 && fits(p.a_order, p.m, p.k, p.lda) &&
         fits(p.b_order, p.k, p.n, p.ldb) && p.ldc >= p.m;
}

fake_cuda::Demand demand_of(const Product& p) {
  using enum fake_cuda::Demand::Arithmetic;
  const double m = p.m;
  const double n = p.n;
  const double k = p.k;
  const auto count = static_cast<double>(p.count);
  const bool wide = p.type == CUDA_R_32F;
  const auto of_floats = p.compute == CUBLAS_COMPUTE_32F_FAST_TF32 ? kTf32 : kFp32;
  return {(wide ? 4 : 2) * (m * k + k * n + m * n) * count, 2 * m * n * k * count,
          wide ? of_floats : kHalf};
}

cublasStatus_t enqueue(cublasHandle_t handle, const char* call, const Product& product,
                       const void* a, const void* b, void* c) {
  if (!is_sound(product)) return CUBLAS_STATUS_INVALID_VALUE;
  // cuBLAS would allocate one, which no graph can capture.
  if (!handle->has_workspace) return CUBLAS_STATUS_ALLOC_FAILED;
  // A long run would keep millions of records that nobody takes.
  if (!fake_cuda::is_asynchronous()) {
    const std::lock_guard lock(state().mutex);
    Product& recorded = state().products.emplace_back(product);
    recorded.a = a;
    recorded.b = b;
    recorded.c = c;
  }
  const auto work = [=] {
    multiply(product, a, b, c);
    return cudaSuccess;
  };
  return status(
      fake_cuda::enqueue({.name = call}, handle->stream, fake_cuda::Job{work, demand_of(product)}));
}

}  // namespace

std::vector<Product> take_gemms() {
  const std::lock_guard lock(state().mutex);
  return std::exchange(state().products, {});
}

int handles() { return state().handles; }

}  // namespace mergewise::fake_cublas

using mergewise::fake_cublas::Product;
namespace fake = mergewise::fake_cublas;

// NOLINTBEGIN(readability-identifier-naming): NVIDIA's names
extern "C" {

cublasStatus_t cublasCreate_v2(cublasHandle_t* handle) {
  const cudaError_t error = mergewise::fake_cuda::note({.name = "cublasCreate"});
  if (error != cudaSuccess) return CUBLAS_STATUS_NOT_INITIALIZED;
  *handle = new cublasContext;
  ++fake::state().handles;
  return CUBLAS_STATUS_SUCCESS;
}

cublasStatus_t cublasDestroy_v2(cublasHandle_t handle) {
  delete handle;
  --fake::state().handles;
  return fake::status(mergewise::fake_cuda::note({.name = "cublasDestroy"}));
}

// As cuBLAS does, it forgets the workspace.
cublasStatus_t cublasSetStream_v2(cublasHandle_t handle, cudaStream_t stream) {
  *handle = {stream, false};
  return fake::status(mergewise::fake_cuda::note({.name = "cublasSetStream"}));
}

cublasStatus_t cublasSetWorkspace_v2(cublasHandle_t handle, void* workspace, std::size_t bytes) {
  handle->has_workspace = workspace != nullptr && bytes > 0;
  return fake::status(mergewise::fake_cuda::note(
      {.name = "cublasSetWorkspace", .bytes = static_cast<std::int64_t>(bytes)}));
}

cublasStatus_t cublasGetProperty(libraryPropertyType type, int* value) {
  *value = type == MAJOR_VERSION ? 13 : static_cast<int>(type);
  return CUBLAS_STATUS_SUCCESS;
}

const char* cublasGetStatusName(cublasStatus_t status) {
  return status == CUBLAS_STATUS_SUCCESS ? "CUBLAS_STATUS_SUCCESS" : "CUBLAS_STATUS_OF_THE_FAKE";
}

const char* cublasGetStatusString(cublasStatus_t status) {
  return status == CUBLAS_STATUS_SUCCESS ? "success" : "the fake failed";
}

cublasStatus_t cublasGemmEx(cublasHandle_t handle, cublasOperation_t a_order,
                            cublasOperation_t b_order, int m, int n, int k, const void* /*alpha*/,
                            const void* a, cudaDataType a_type, int lda, const void* b,
                            cudaDataType /*b_type*/, int ldb, const void* beta, void* c,
                            cudaDataType /*c_type*/, int ldc, cublasComputeType_t compute,
                            cublasGemmAlgo_t /*algorithm*/) {
  const Product product{
      a_order, b_order, m, n, k, lda, ldb, ldc, 0, 0, 0, 1, *static_cast<const float*>(beta),
      a_type,  compute};
  return fake::enqueue(handle, "cublasGemmEx", product, a, b, c);
}

cublasStatus_t cublasGemmStridedBatchedEx(
    cublasHandle_t handle, cublasOperation_t a_order, cublasOperation_t b_order, int m, int n,
    int k, const void* /*alpha*/, const void* a, cudaDataType a_type, int lda, long long a_stride,
    const void* b, cudaDataType /*b_type*/, int ldb, long long b_stride, const void* beta, void* c,
    cudaDataType /*c_type*/, int ldc, long long c_stride, int count, cublasComputeType_t compute,
    cublasGemmAlgo_t /*algorithm*/) {
  const Product product{a_order,
                        b_order,
                        m,
                        n,
                        k,
                        lda,
                        ldb,
                        ldc,
                        a_stride,
                        b_stride,
                        c_stride,
                        count,
                        *static_cast<const float*>(beta),
                        a_type,
                        compute};
  return fake::enqueue(handle, "cublasGemmStridedBatchedEx", product, a, b, c);
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)
