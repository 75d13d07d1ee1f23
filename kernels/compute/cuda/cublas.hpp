// SPDX-License-Identifier: Apache-2.0
// Wraps a cuBLAS handle and its workspace, to enqueue the GEMMs of a replayed layer on a stream.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "kernels/compute/cuda/cuda_compute.hpp"
#include "kernels/compute/gemm_plan.hpp"

#include <cstddef>
#include <memory>

struct cublasContext;  // a cublasHandle_t points to it

namespace mergewise {

/// The precision determines the element type in memory. A call's offsets count elements, not bytes.
class Cublas {
 public:
  /// The size of the workspace, which keeps cuBLAS from allocating memory.

  Cublas(CudaDevice& device, GemmPrecision precision);

  [[nodiscard]] GemmPrecision precision() const { return precision_; }
  [[nodiscard]] GpuRank where() const { return device_.gpu_rank(); }
  /// Enqueues `count` GEMMs of this shape as one batch. Throws BackendError.
  void multiply(Stream& stream, const BlasCall& call, std::int64_t count, const std::byte* inputs,
                std::byte* outputs);

 private:
  struct Destroy {
    void operator()(cublasContext* handle) const;
  };
  void use(Stream& stream);

  CudaDevice& device_;
  GemmPrecision precision_;
  std::unique_ptr<Buffer> workspace_;  // freed after the handle
  std::unique_ptr<cublasContext, Destroy> handle_;
  const CUstream_st* stream_ = nullptr;  // that the handle enqueues on
};

}  // namespace mergewise
