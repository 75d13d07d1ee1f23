// SPDX-License-Identifier: Apache-2.0
#include "bench/core/error.hpp"
#include "bench/device/cuda/launch.cuh"
#include "kernels/compute/cuda/memory_work.hpp"
#include "kernels/compute/gemm_elements.hpp"
#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/cuda/tiles.cuh"
#include "kernels/primitives/half.hpp"

#include <algorithm>
#include <cstdint>

namespace mergewise {
namespace {

// A warp for each position.
__global__ void gather_rows(TableLookup lookup, const float* table, float* rows) {
  const auto warps = static_cast<std::int64_t>(grid_threads() / kWarp);
  for (auto i = static_cast<std::int64_t>(grid_thread() / kWarp); i < lookup.positions;
       i += warps) {
    const float* const from = table + looked_up_row(i, lookup.rows) * lookup.width;
    float* const to = rows + i * lookup.width;
    for (std::int64_t j = lane_of_warp(); j < lookup.width; j += kWarp) to[j] = from[j];
  }
}

__global__ void add_rows(TableLookup lookup, const float* rows, float* table) {
  const auto warps = static_cast<std::int64_t>(grid_threads() / kWarp);
  for (auto i = static_cast<std::int64_t>(grid_thread() / kWarp); i < lookup.positions;
       i += warps) {
    const float* const from = rows + i * lookup.width;
    float* const to = table + looked_up_row(i, lookup.rows) * lookup.width;
    for (std::int64_t j = lane_of_warp(); j < lookup.width; j += kWarp) atomicAdd(to + j, from[j]);
  }
}

using cuda::AlignedFloat4;

// To reach an H100's bandwidth, each SM must have about 20 KB in flight.
constexpr int kLoadsInFlight = 4;

__device__ void sweep_vectors(const float* from, float* to, std::uint64_t floats) {
  const std::uint64_t stride = 4 * grid_threads();
  for (std::uint64_t i = 4 * grid_thread(); i < floats; i += kLoadsInFlight * stride) {
    AlignedFloat4 loaded[kLoadsInFlight] = {};
    MERGEWISE_UNROLL
    for (int j = 0; j < kLoadsInFlight; ++j) {
      if (i + j * stride < floats) loaded[j] = aligned_load<AlignedFloat4>(from + i + j * stride);
    }
    MERGEWISE_UNROLL
    for (int j = 0; j < kLoadsInFlight; ++j) {
      const float* const four = loaded[j].values;
      if (i + j * stride < floats)
        store_four(to + i + j * stride, 0.5F * four[0], 0.5F * four[1], 0.5F * four[2],
                   0.5F * four[3]);
    }
  }
}

__global__ void sweep_parts(MemorySweep sweep, const float* __restrict__ inputs,
                            float* __restrict__ outputs) {
  for (SweepPart part = next_part(sweep); part.floats > 0; part = next_part(sweep, part))
    sweep_vectors(inputs + read_offset(sweep, part), outputs + sweep.written_begin + part.written,
                  static_cast<std::uint64_t>(part.floats));
}

__global__ void fill_floats(float* inputs, std::uint64_t count) {
  for (std::uint64_t i = grid_thread(); i < count; i += grid_threads()) {
    inputs[i] = gemm_input(static_cast<std::int64_t>(i));
  }
}

template <typename Format>
__global__ void fill_halves(std::uint16_t* inputs, std::uint64_t count) {
  for (std::uint64_t i = grid_thread(); i < count; i += grid_threads()) {
    inputs[i] = Format::from_bits(bits_of(gemm_input(static_cast<std::int64_t>(i))));
  }
}

}  // namespace

void enqueue_lookup(const TableLookup& lookup, const float* inputs, float* outputs,
                    CUstream_st* stream) {
  if (lookup.positions == 0) return;
  const LaunchShape shape = shape_for_warps(static_cast<std::uint64_t>(lookup.positions));
  const float* const from = inputs + lookup.read_begin;
  float* const to = outputs + lookup.written_begin;
  if (lookup.scatter) {
    launch(Kernel{"add_rows", add_rows}, shape, stream, lookup, from, to);
  } else {
    launch(Kernel{"gather_rows", gather_rows}, shape, stream, lookup, from, to);
  }
}

void enqueue_sweep(const MemorySweep& sweep, const float* inputs, float* outputs,
                   CUstream_st* stream) {
  if (sweep.floats == 0) return;
  const std::int64_t sizes =
      sweep.floats | sweep.read_period | sweep.written_period | sweep.saved_floats;
  MERGEWISE_CHECK((sizes | sweep.saved_begin | sweep.written_begin) % 4 == 0,
                  "a sweep consists of whole vectors");
  const auto longest =
      static_cast<std::uint64_t>(std::min({sweep.floats, sweep.read_period, sweep.written_period}));
  launch(Kernel{"sweep_parts", sweep_parts}, shape_for((longest - 1) / 4 / kLoadsInFlight + 1),
         stream, sweep, inputs, outputs);
}

void enqueue_inputs(std::byte* inputs, Bytes size, DType dtype, CUstream_st* stream) {
  const auto count = static_cast<std::uint64_t>(size / size_of(dtype));
  if (count == 0) return;
  if (dtype != DType::kFloat32) {
    auto* const fill = dtype == DType::kFloat16 ? &fill_halves<Fp16> : &fill_halves<Bf16>;
    launch(Kernel{"fill_halves", fill}, shape_for(count), stream,
           reinterpret_cast<std::uint16_t*>(inputs), count);
  } else {
    launch(Kernel{"fill_floats", fill_floats}, shape_for(count), stream,
           reinterpret_cast<float*>(inputs), count);
  }
}

}  // namespace mergewise
