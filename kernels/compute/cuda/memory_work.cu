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

constexpr std::int64_t kTileThreads = 256;

// Each block sweeps one tile, so it ends within microseconds, as a framework's elementwise blocks
// do. Only then can a kernel of higher priority overtake the sweep. Blocks start in their order,
// so a period has left the cache by the time at which it is read again.
__global__ void sweep_tiles(MemorySweep sweep, std::int64_t tile_floats,
                            const float* __restrict__ inputs, float* __restrict__ outputs) {
  const std::int64_t begin = tile_floats * blockIdx.x;
  const std::int64_t rest = sweep.floats - begin;
  const std::int64_t floats = rest < tile_floats ? rest : tile_floats;
  const std::int64_t first = 4 * static_cast<std::int64_t>(threadIdx.x);
  const std::int64_t stride = 4 * static_cast<std::int64_t>(blockDim.x);
  // A tile is no longer than either period, so a thread divides only for the tile's beginning.
  const std::int64_t read = begin % sweep.read_period;
  const std::int64_t written = begin % sweep.written_period;
  const auto wrapped = [](std::int64_t at, std::int64_t period) {
    return at < period ? at : at - period;
  };
  AlignedFloat4 loaded[kLoadsInFlight] = {};
  MERGEWISE_UNROLL
  for (int j = 0; j < kLoadsInFlight; ++j) {
    const std::int64_t i = first + j * stride;
    if (i < floats) {
      loaded[j] = aligned_load<AlignedFloat4>(
          inputs + read_offset(sweep, wrapped(read + i, sweep.read_period)));
    }
  }
  MERGEWISE_UNROLL
  for (int j = 0; j < kLoadsInFlight; ++j) {
    const std::int64_t i = first + j * stride;
    const float* const four = loaded[j].values;
    if (i < floats) {
      store_four(outputs + sweep.written_begin + wrapped(written + i, sweep.written_period),
                 0.5F * four[0], 0.5F * four[1], 0.5F * four[2], 0.5F * four[3]);
    }
  }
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
  const std::int64_t tile_floats = std::min(
      {4 * kLoadsInFlight * kTileThreads, sweep.floats, sweep.read_period, sweep.written_period});
  LaunchShape shape =
      shape_for(static_cast<std::uint64_t>(tile_floats - 1) / 4 / kLoadsInFlight + 1);
  shape.grid = dim3(static_cast<unsigned>((sweep.floats - 1) / tile_floats + 1));
  launch(Kernel{"sweep_tiles", sweep_tiles}, shape, stream, sweep, tile_floats, inputs, outputs);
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
