// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/cuda/gemm_pass.hpp"

#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_call.hpp"
#include "kernels/compute/cuda/memory_work.hpp"

#include <fmt/format.h>

namespace mergewise {
namespace {

// Returns a sweep that moves half the bytes.
MemorySweep halved(const MemorySweep& sweep) {
  return {.floats = sweep.floats / 2,
          .read_period = sweep.read_period / 2,
          .written_period = sweep.written_period / 2,
          .saved_floats = sweep.saved_floats / 2,
          .saved_begin = sweep.saved_begin / 2,
          .written_begin = sweep.written_begin / 2};
}

void enqueue(Cublas& blas, Stream& stream, const GemmPass& pass, const std::byte* inputs,
             std::byte* outputs) {
  for (const GemmCall& gemm : pass.gemms) {
    for (std::int64_t row = 0; row < gemm.m; row += gemm.block_rows) {
      for (std::int64_t left = gemm.count; left > 0; left -= gemm.stored())
        blas.multiply(stream, gemm.block(row), std::min(left, gemm.stored()), inputs, outputs);
    }
  }
  const auto* from = reinterpret_cast<const float*>(inputs);
  auto* to = reinterpret_cast<float*>(outputs);
  if (pass.lookup.scatter) {
    const auto table = static_cast<std::size_t>(pass.lookup.rows * pass.lookup.width);
    check_call(
        cudaMemsetAsync(to + pass.lookup.written_begin, 0, table * sizeof(float), as_cuda(stream)),
        "cudaMemsetAsync", blas.where());
  }
  const bool half = stored_as(blas.precision()) != DType::kFloat32;
  launch_kernels(blas.where(), [&] {
    enqueue_lookup(pass.lookup, from, to, as_cuda(stream));
    enqueue_sweep(half ? halved(pass.sweep) : pass.sweep, from, to, as_cuda(stream));
  });
}

}  // namespace

void enqueue_gemm_pass(Cublas& blas, Stream& stream, const GemmPass& pass, const std::byte* inputs,
                       std::byte* outputs) {
  try {
    enqueue(blas, stream, pass, inputs, outputs);
  } catch (const BackendError& error) {
    throw BackendError(fmt::format("layer {}: {}", pass.layer, error.what()));
  }
}

}  // namespace mergewise
