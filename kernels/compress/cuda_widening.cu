// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/launch.cuh"
#include "kernels/compress/cuda_widening.hpp"
#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/cuda/elements.cuh"
#include "kernels/primitives/half.hpp"

namespace mergewise {
namespace {

template <typename Format>
__global__ void widen_kernel(std::uint64_t count, const std::uint16_t* halves, float* floats) {
  cuda::for_each_loaded(
      cuda::of_grid(count), [&](std::uint64_t i) { return float_of(Format::to_bits(halves[i])); },
      [&](std::uint64_t i, float x) { floats[i] = x; });
}

template <typename Format>
__global__ void narrow_kernel(std::uint64_t count, const float* floats, std::uint16_t* halves) {
  cuda::for_each_loaded(
      cuda::of_grid(count), [&](std::uint64_t i) { return floats[i]; },
      [&](std::uint64_t i, float x) { halves[i] = Format::from_bits(bits_of(x)); });
}

}  // namespace

void enqueue_widening(DType dtype, const std::uint16_t* halves, std::span<float> floats,
                      CUstream_st* stream) {
  if (floats.empty()) return;
  const auto kernel = dtype == DType::kFloat16 ? &widen_kernel<Fp16> : &widen_kernel<Bf16>;
  launch(Kernel{"widen", kernel}, shape_for(floats.size()), stream, floats.size(), halves,
         floats.data());
}

void enqueue_narrowing(DType dtype, std::span<const float> floats, std::uint16_t* halves,
                       CUstream_st* stream) {
  if (floats.empty()) return;
  const auto kernel = dtype == DType::kFloat16 ? &narrow_kernel<Fp16> : &narrow_kernel<Bf16>;
  launch(Kernel{"narrow", kernel}, shape_for(floats.size()), stream, floats.size(), floats.data(),
         halves);
}

}  // namespace mergewise
