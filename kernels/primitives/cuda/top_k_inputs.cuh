// SPDX-License-Identifier: Apache-2.0
// Defines the inputs from which the GPU's top-k selects. An input may update the compressor's state
// during the first read, so that both take one pass. A NaN marks an element that must not be
// selected. Every input has these members:
//
// clang-format off
//   take(tile, x, counts, ready)  reads a tile once: lane l gets element 32 r + l in x[r]. Until it
//                                 has called ready(), it only reads the gradient and the state.
//   operator()(i)                 reads an element again, after take()
//   kSampled                      whether few of its values are selected, so that a sampled bound pays
//   ahead(i)                      reads an element before take(); needed only with kSampled
//   kHasResidual                  whether clear() does anything
//   clear(i)                      is called last for each element that is selected or not finite
//   kBlocksAtOnce                 how many blocks that take() tiles fit into a multiprocessor
// clang-format on
#pragma once

#include "kernels/primitives/cuda/elements.cuh"
#include "kernels/primitives/cuda/tiles.cuh"

#include <cmath>
#include <cstdint>

// Offsets within a tile are small, and a GPU multiplies 32 bits faster than 64.
// NOLINTBEGIN(bugprone-implicit-widening-of-multiplication-result)
namespace mergewise::cuda {

constexpr unsigned kRows = 16;
constexpr std::uint32_t kRowTile = kRows * kWarp;

/// A tile in rows of 32 elements. Rows need no alignment, and a ballot keeps their elements in
/// order.
struct RowTile {
  std::uint64_t first;
  std::uint32_t count;  ///< up to kRowTile

  /// This lane's element in the first row.
  __device__ std::uint64_t own() const { return first + lane_of_warp(); }
  __device__ bool has(unsigned row) const { return row * kWarp + lane_of_warp() < count; }

  /// Calls f(row) for the rows in which this lane has an element.
  template <typename F>
  __device__ void for_each_row(const F& f) const {
    if (count == kRowTile) {
      MERGEWISE_UNROLL_ALL
      for (unsigned row = 0; row < kRows; ++row) f(row);
    } else {
      MERGEWISE_UNROLL_ALL
      for (unsigned row = 0; row < kRows; ++row) {
        if (has(row)) f(row);
      }
    }
  }

  /// Leaves x as it is beyond the last element.
  __device__ void read(const float* values, float (&x)[kRows]) const {
    const float* const from = values + own();
    for_each_row([&](unsigned row) { x[row] = from[row * kWarp]; });
  }
};

/// Reads a tile of the input, and pads it with NaN after the last element.
template <typename Input, typename Ready>
__device__ void take_tile(const Input& input, const RowTile& tile, float (&x)[kRows],
                          Counts& counts, const Ready& ready) {
  MERGEWISE_UNROLL_ALL
  for (unsigned row = 0; row < kRows; ++row) x[row] = 0;
  input.take(tile, x, counts, ready);
  if (tile.count == kRowTile) return;
  MERGEWISE_UNROLL_ALL
  for (unsigned row = 0; row < kRows; ++row) x[row] = tile.has(row) ? x[row] : quiet_nan();
}

/// A plain array, which is not modified.
struct PlainInput {
  static constexpr bool kSampled = true;
  static constexpr bool kHasResidual = false;
  static constexpr unsigned kBlocksAtOnce = 4;
  const float* values;

  template <typename Ready>
  __device__ void take(const RowTile& tile, float (&x)[kRows], Counts& counts,
                       const Ready& ready) const {
    tile.read(values, x);
    ready();
    counts.add(x);
  }
  __device__ float operator()(std::uint64_t i) const { return values[i]; }
  __device__ float ahead(std::uint64_t i) const { return values[i]; }
  __device__ void clear(std::uint64_t /*i*/) const {}
};

/// A gradient plus its residual. The residual keeps the finite sums that are not sent.
struct ResidualInput {
  static constexpr bool kSampled = true;
  static constexpr bool kHasResidual = true;
  static constexpr unsigned kBlocksAtOnce = 4;
  const float* gradient;
  float* state;

  template <typename Ready>
  __device__ void take(const RowTile& tile, float (&x)[kRows], Counts& counts,
                       const Ready& ready) const {
    float added[kRows] = {};
    tile.read(state, x);
    tile.read(gradient, added);
    ready();
    float* const to = state + tile.own();
    tile.for_each_row([&](unsigned row) { to[row * kWarp] = x[row] += added[row]; });
    counts.add(x);
  }
  __device__ float operator()(std::uint64_t i) const { return state[i]; }
  __device__ float ahead(std::uint64_t i) const { return state[i] + gradient[i]; }
  __device__ void clear(std::uint64_t i) const { state[i] = 0; }
};

/// DGC's velocities, which take() updates. Only the hits can be selected: the non-zero velocities
/// that reach their tensor's threshold.
template <typename MakeStep, typename Threshold>
struct HitInput {
  static constexpr bool kSampled = false;
  static constexpr bool kHasResidual = false;
  static constexpr unsigned kBlocksAtOnce = 2;
  BucketView bucket;
  const float* gradient;
  float* pairs;
  MakeStep make_step;
  Threshold threshold_of;

  template <typename Ready>
  __device__ void take(const RowTile& tile, float (&x)[kRows], Counts& counts,
                       const Ready& ready) const {
    ready();
    if (is_aligned_for<Pair<8>>(pairs)) {
      update<Pair<8>>(tile, x, counts);
    } else {
      update<Pair<4>>(tile, x, counts);
    }
    const TensorRange place = tensor_at(bucket, tile.first);
    if (tile.first + tile.count <= place.end) {
      const float threshold = threshold_of(place.tensor);
      MERGEWISE_UNROLL_ALL
      for (unsigned row = 0; row < kRows; ++row) x[row] = hit(x[row], threshold);
      return;
    }
    std::uint32_t tensor = place.tensor;
    MERGEWISE_UNROLL_ALL
    for (unsigned row = 0; row < kRows; ++row) {
      if (!tile.has(row)) continue;
      tensor = tensor_from(bucket, tensor, tile.own() + row * kWarp);
      x[row] = hit(x[row], threshold_of(tensor));
    }
  }
  __device__ float operator()(std::uint64_t i) const {
    return hit(pairs[2 * i + 1], threshold_of(tensor_of(bucket, i)));
  }
  __device__ void clear(std::uint64_t /*i*/) const {}

 private:
  template <unsigned kAlignment>
  struct alignas(kAlignment) Pair {
    float momentum;
    float velocity;
  };

  __device__ static float hit(float velocity, float threshold) {
    return fabsf(velocity) >= threshold && velocity != 0 ? velocity : quiet_nan();
  }

  template <typename State>
  __device__ void update(const RowTile& tile, float (&x)[kRows], Counts& counts) const {
    float* const own = pairs + 2 * tile.own();
    State states[kRows] = {};
    tile.read(gradient, x);
    tile.for_each_row(
        [&](unsigned row) { states[row] = aligned_load<State>(own + 2 * row * kWarp); });
    const auto step = make_step();
    counts.clean(x);
    tile.for_each_row([&](unsigned row) {
      State state = states[row];
      step(x[row], state.momentum, state.velocity);
      aligned_store(own + 2 * row * kWarp, state);
      x[row] = state.velocity;
    });
  }
};

}  // namespace mergewise::cuda
// NOLINTEND(bugprone-implicit-widening-of-multiplication-result)
