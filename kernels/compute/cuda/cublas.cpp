// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/cuda/cublas.hpp"

#include "bench/core/error.hpp"
#include "kernels/compute/convolution_plan.hpp"

#include <cublas_v2.h>
#include <cuda_runtime_api.h>
#include <fmt/format.h>

namespace mergewise {
namespace {

void check(cublasStatus_t status, const char* call, GpuRank where) {
  if (status == CUBLAS_STATUS_SUCCESS) return;
  static_cast<void>(cudaGetLastError());  // or the next launch of a kernel would be blamed
  throw BackendError(fmt::format("{} failed on GPU {} of rank {}: {} ({})", call, where.gpu,
                                 where.rank, cublasGetStatusString(status),
                                 cublasGetStatusName(status)));
}

struct Types {
  cudaDataType_t element;
  cublasComputeType_t compute;
  Bytes element_bytes;
};

Types types_of(GemmPrecision precision) {
  if (precision == GemmPrecision::kBf16) return {CUDA_R_16BF, CUBLAS_COMPUTE_32F, 2};
  if (precision == GemmPrecision::kFp16) return {CUDA_R_16F, CUBLAS_COMPUTE_32F, 2};
  const bool tf32 = precision == GemmPrecision::kTf32;
  return {CUDA_R_32F, tf32 ? CUBLAS_COMPUTE_32F_FAST_TF32 : CUBLAS_COMPUTE_32F, 4};
}

cublasOperation_t order_of(const Operand& operand) {
  return operand.transposed ? CUBLAS_OP_T : CUBLAS_OP_N;
}

}  // namespace

void Cublas::Destroy::operator()(cublasContext* handle) const {
  if (cublasDestroy(handle) != CUBLAS_STATUS_SUCCESS) static_cast<void>(cudaGetLastError());
}

Cublas::Cublas(CudaDevice& device, GemmPrecision precision)
    : device_(device), precision_(precision), workspace_(device.allocate(kCublasWorkspace)) {
  device.make_current();
  cublasHandle_t handle = nullptr;
  check(cublasCreate(&handle), "cublasCreate", device.gpu_rank());
  handle_.reset(handle);
}

// Setting the stream makes cuBLAS forget the workspace, so both are set, in this order.
void Cublas::use(Stream& stream) {
  CUstream_st* const wanted = as_cuda(stream);
  if (stream_ == wanted) return;
  stream_ = nullptr;
  check(cublasSetStream(handle_.get(), wanted), "cublasSetStream", where());
  check(cublasSetWorkspace(handle_.get(), workspace_->data(), kCublasWorkspace),
        "cublasSetWorkspace", where());
  stream_ = wanted;
}

// cuBLAS is column-major, so it sees each of our matrices transposed. C' = B' A' therefore computes
// C = A B.
void Cublas::multiply(Stream& stream, const BlasCall& call, std::int64_t count,
                      const std::byte* inputs, std::byte* outputs) {
  use(stream);
  const Types types = types_of(precision_);
  const float one = 1;
  const float beta = call.accumulate ? 1 : 0;
  const std::byte* a = inputs + call.a.begin * types.element_bytes;
  const std::byte* b = inputs + call.b.begin * types.element_bytes;
  std::byte* c = outputs + call.c.begin * types.element_bytes;
  if (count == 1) {
    check(cublasGemmEx(handle_.get(), order_of(call.b), order_of(call.a), call.columns, call.rows,
                       call.inner, &one, b, types.element, call.b.row_floats, a, types.element,
                       call.a.row_floats, &beta, c, types.element, call.c.row_floats, types.compute,
                       CUBLAS_GEMM_DEFAULT),
          "cublasGemmEx", where());
    return;
  }
  check(cublasGemmStridedBatchedEx(handle_.get(), order_of(call.b), order_of(call.a), call.columns,
                                   call.rows, call.inner, &one, b, types.element, call.b.row_floats,
                                   call.b.step, a, types.element, call.a.row_floats, call.a.step,
                                   &beta, c, types.element, call.c.row_floats, call.c.step,
                                   static_cast<int>(count), types.compute, CUBLAS_GEMM_DEFAULT),
        "cublasGemmStridedBatchedEx", where());
}

}  // namespace mergewise
