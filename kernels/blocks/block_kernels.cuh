// SPDX-License-Identifier: Apache-2.0
// Implements the kernels of int8 and int4 on a GPU. A team of eight lanes holds a block in its
// registers, so a warp works on four blocks at once. A lane has four runs of four elements, 32
// elements apart, so that each access of a team covers whole sectors.
#pragma once

#include "bench/device/cuda/runtime.cuh"
#include "kernels/blocks/block_calls.hpp"
#include "kernels/blocks/block_code.hpp"
#include "kernels/primitives/cuda/halves.cuh"
#include "kernels/primitives/cuda/tiles.cuh"

#include <cstdint>
#include <type_traits>

// Offsets within a block are small, and a GPU multiplies 32 bits faster than 64.
// NOLINTBEGIN(bugprone-implicit-widening-of-multiplication-result)
namespace mergewise::blocks {

constexpr unsigned kTeam = 8;
constexpr unsigned kOfLane = kBlockElements / kTeam;

__device__ inline unsigned lane_of_team() { return threadIdx.x % kTeam; }

/// Returns the index in the block of this lane's j-th element.
__device__ inline unsigned in_block(unsigned j) {
  return 4 * lane_of_team() + (j / 4 * 4 * kTeam + j % 4);
}

/// The block that a team works on.
struct TeamBlock {
  std::uint64_t first_element;
  std::uint64_t share_at;  ///< the offset of its share, from the first share of the call
  std::uint32_t elements;  ///< 0 beyond the bucket's blocks
  std::uint32_t in_share;
  std::uint32_t in_tensor;
  std::uint32_t id;
  bool exists;  ///< A team without a block only takes part in the shuffles.
};

__device__ inline BlockTensor of_first_lane(const BlockTensor& row) {
  return {__shfl_sync(kFullWarp, row.first_element, 0), __shfl_sync(kFullWarp, row.first_block, 0),
          __shfl_sync(kFullWarp, row.id, 0)};
}

/// Calls f(block) in all lanes, for `count` blocks from the start of a share on.
template <typename F>
__device__ void for_each_team_block(const BlockView& view, std::uint32_t first_share,
                                    std::uint32_t count, const F& f) {
  const std::uint32_t first = first_share * view.share_blocks;
  const auto teams = static_cast<std::uint32_t>(grid_threads() / kTeam);
  const unsigned team = lane_of_warp() / kTeam;
  for (auto i = static_cast<std::uint32_t>(grid_thread() / kTeam); i - team < count; i += teams) {
    const std::uint32_t block = first + i;
    const bool used = i < count && block < view.blocks;
    BlockTensor row{};
    BlockTensor next{};
    const auto find = [&] {
      const BlockTensor* const found = row_of(view, block);
      row = found[0];
      next = found[1];
    };
    // The blocks of a warp mostly belong to one tensor, so one search serves them all.
    if (used && lane_of_warp() == 0) find();
    row = of_first_lane(row);
    next.first_element = __shfl_sync(kFullWarp, next.first_element, 0);
    if (used && element_of(row, block) >= next.first_element) find();
    const std::uint64_t element = element_of(row, block);
    const std::uint32_t share = i / view.share_blocks;
    f(TeamBlock{element, share * view.share_bytes,
                used ? cuda::at_most(kBlockElements, next.first_element - element) : 0,
                i - share * view.share_blocks, block - row.first_block, row.id, i < count});
  }
}

template <typename Format>
using Four =
    std::conditional_t<std::is_same_v<Format, Fp32>, cuda::AlignedFloat4, cuda::FourHalves>;

/// Reads this lane's elements of a block that has `count` of them. The others are 0.
template <typename Format>
__device__ void read_elements(const Element<Format>* from, std::uint32_t count,
                              float (&x)[kOfLane]) {
  if (count == kBlockElements && cuda::is_aligned_for<Four<Format>>(from)) {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kOfLane; j += 4) {
      const auto four = aligned_load<Four<Format>>(from + in_block(j));
      for (unsigned i = 0; i < 4; ++i) {
        if constexpr (std::is_same_v<Format, Fp32>) {
          x[j + i] = four.values[i];
        } else {
          x[j + i] = cuda::value_of<Format>(cuda::half_at(&four, i));
        }
      }
    }
    return;
  }
  MERGEWISE_UNROLL_ALL
  for (unsigned j = 0; j < kOfLane; ++j) {
    const Element<Format> element = in_block(j) < count ? from[in_block(j)] : Element<Format>{};
    if constexpr (std::is_same_v<Format, Fp32>) {
      x[j] = element;
    } else {
      x[j] = cuda::value_of<Format>(element);
    }
  }
}

/// With `nan` it writes the CPU's NaN instead of `x`, because a GPU's arithmetic gives another one.
template <typename Format>
__device__ void write_elements(const float (&x)[kOfLane], bool nan, float limit,
                               std::uint32_t count, Element<Format>* to) {
  const bool whole = count == kBlockElements && cuda::is_aligned_for<Four<Format>>(to);
  MERGEWISE_UNROLL_ALL
  for (unsigned j = 0; j < kOfLane; j += 4) {
    Element<Format> four[4];
    if constexpr (std::is_same_v<Format, Fp32>) {
      for (unsigned i = 0; i < 4; ++i) four[i] = nan ? step_value(kNanStep) : x[j + i];
      if (whole) store_four(to + in_block(j), four[0], four[1], four[2], four[3]);
    } else {
      cuda::FourHalves halves;
      for (unsigned i = 0; i < 4; i += 2) {
        halves.pairs[i / 2] =
            nan ? Format::from_bits(kNanStep << 16) * 0x10001U
                : cuda::pair_of<Format>(saturated(x[j + i], limit), saturated(x[j + i + 1], limit));
      }
      for (unsigned i = 0; i < 4; ++i) four[i] = cuda::half_at(&halves, i);
      if (whole) aligned_store(to + in_block(j), halves);
    }
    if (whole) continue;
    for (unsigned i = 0; i < 4; ++i) {
      if (in_block(j + i) < count) to[in_block(j + i)] = four[i];
    }
  }
}

/// A lane's codes, as the 32-bit words that the share has.
template <unsigned kBits>
struct LaneLevels {
  static constexpr unsigned kWords = kOfLane * kBits / 32;
  std::uint32_t words[kWords] = {};

  __device__ static unsigned word_of(unsigned j) { return j / 4 % kWords; }
  __device__ static unsigned bit_of(unsigned j) { return j % 4 * 8 + j / 4 / kWords * 4; }

  __device__ void set(unsigned j, std::int32_t code) {
    words[word_of(j)] |= (static_cast<std::uint32_t>(code) & ((1U << kBits) - 1)) << bit_of(j);
  }
  /// Returns a level. A GPU converts integers to floats at a fraction of its rate of additions. So
  /// the code, with its sign bit flipped, becomes the last bits of 2^23 instead.
  __device__ float get(unsigned j) const {
    constexpr std::uint32_t kSign = 1U << (kBits - 1);
    const std::uint32_t bits = words[word_of(j)] >> bit_of(j) & ((1U << kBits) - 1);
    const float code =
        float_of(bits ^ (0x4B000000U | kSign)) - (0x1p23F + static_cast<float>(kSign));
    return Code<kBits>::level_of(code, fabsf(code));
  }
  __device__ void read(const std::byte* levels) {
    MERGEWISE_UNROLL_ALL
    for (unsigned w = 0; w < kWords; ++w) {
      words[w] = aligned_load<std::uint32_t>(levels + in_block(4 * w));
    }
  }
  __device__ void write(std::byte* levels) const {
    MERGEWISE_UNROLL_ALL
    for (unsigned w = 0; w < kWords; ++w) aligned_store(levels + in_block(4 * w), words[w]);
  }
};

/// Encodes a block into its share. The last block of a share also writes the padding.
template <unsigned kBits>
__device__ void encode_block(const BlockView& view, const TeamBlock& block,
                             const float (&x)[kOfLane], std::uint32_t key, std::byte* share) {
  std::int32_t largest = 0;
  const auto include = [&](std::int32_t other) { largest = other > largest ? other : largest; };
  MERGEWISE_UNROLL_ALL
  for (unsigned j = 0; j < kOfLane; ++j) include(magnitude_of(x[j]));
  MERGEWISE_UNROLL_ALL
  for (int lanes = kTeam / 2; lanes > 0; lanes /= 2) {
    include(__shfl_xor_sync(kFullWarp, largest, lanes));
  }
  if (!block.exists) return;
  const std::uint32_t step = Code<kBits>::step_for(largest);
  LaneLevels<kBits> levels;
  if (has_levels(step)) {
    const float inverse = 1 / step_value(step);
    const std::uint32_t of_block = block_key(key, block.id, block.in_tensor);
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kOfLane / 2; ++j) {
      const Draws draws = draws_of(of_block, in_block(j));
      levels.set(j, Code<kBits>::code_for(x[j], inverse, draws.low));
      levels.set(j + kOfLane / 2, Code<kBits>::code_for(x[j + kOfLane / 2], inverse, draws.high));
    }
  }
  levels.write(share + Code<kBits>::levels_at(block.in_share));
  const std::uint64_t at = Code<kBits>::step_at(view, block.in_share + lane_of_team());
  if (lane_of_team() == 0 || (block.in_share + 1 == view.share_blocks && at < view.share_bytes)) {
    aligned_store(share + at, static_cast<std::uint16_t>(lane_of_team() == 0 ? step : 0));
  }
}

/// `origin` is the index in the bucket of the element that call.input points to.
template <unsigned kBits, typename Format>
__global__ void encode_kernel(BlockView view, EncodeBlocks call, std::uint64_t origin,
                              std::uint32_t key) {
  const std::uint32_t count = call.share_count * view.share_blocks;
  for_each_team_block(view, call.first_share, count, [&](const TeamBlock& block) {
    float sum[kOfLane] = {};
    for (std::uint32_t input = 0; block.elements > 0 && input < call.inputs; ++input) {
      float x[kOfLane];
      read_elements<Format>(static_cast<const Element<Format>*>(call.input) +
                                (input * call.stride + block.first_element - origin),
                            block.elements, x);
      MERGEWISE_UNROLL_ALL
      for (unsigned j = 0; j < kOfLane; ++j) sum[j] += x[j] * call.scale;
    }
    encode_block<kBits>(view, block, sum, key, call.output + block.share_at);
  });
}

template <unsigned kBits>
__global__ void reduce_kernel(BlockView view, ReduceBlocks call, std::uint32_t key) {
  const float weight = 1 / call.divisor;
  for_each_team_block(view, call.share, view.share_blocks, [&](const TeamBlock& block) {
    const bool used = block.elements > 0;
    float sum[kOfLane] = {};
    // Each lane loads the step of one sender, and the levels of eight senders load together.
    for (std::uint32_t first = 0; first < call.inputs; first += kTeam) {
      const std::byte* const shares = call.input + first * view.share_bytes;
      const std::uint32_t senders = cuda::at_most(kTeam, call.inputs - first);
      std::uint16_t own = 0;
      if (used && lane_of_team() < senders) {
        own = aligned_load<std::uint16_t>(shares + lane_of_team() * view.share_bytes +
                                          Code<kBits>::step_at(view, block.in_share));
      }
      LaneLevels<kBits> levels[kTeam];
      MERGEWISE_UNROLL_ALL
      for (unsigned s = 0; s < kTeam; ++s) {
        if (!used || s >= senders) break;
        levels[s].read(shares + s * view.share_bytes + Code<kBits>::levels_at(block.in_share));
      }
      MERGEWISE_UNROLL_ALL
      for (unsigned s = 0; s < kTeam; ++s) {
        if (s >= senders) break;
        const float step = __shfl_sync(kFullWarp, step_value(own), static_cast<int>(s), kTeam);
        MERGEWISE_UNROLL_ALL
        for (unsigned j = 0; j < kOfLane; ++j) sum[j] += levels[s].get(j) * step * weight;
      }
    }
    encode_block<kBits>(view, block, sum, key, call.output);
  });
}

template <unsigned kBits, typename Format>
__global__ void decode_kernel(BlockView view, DecodeBlocks call) {
  for_each_team_block(view, 0, view.blocks, [&](const TeamBlock& block) {
    LaneLevels<kBits> levels;
    std::uint32_t step = 0;
    if (block.exists) {
      const std::byte* const share = call.input + block.share_at;
      levels.read(share + Code<kBits>::levels_at(block.in_share));
      if (lane_of_team() == 0) {
        step = aligned_load<std::uint16_t>(share + Code<kBits>::step_at(view, block.in_share));
      }
    }
    step = __shfl_sync(kFullWarp, step, 0, kTeam);
    if (!block.exists) return;
    float x[kOfLane];
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kOfLane; ++j) x[j] = levels.get(j) * step_value(step);
    write_elements<Format>(x, step == kNanStep, limit_of<Format>(call.mean), block.elements,
                           static_cast<Element<Format>*>(call.output) + block.first_element);
  });
}

}  // namespace mergewise::blocks
// NOLINTEND(bugprone-implicit-widening-of-multiplication-result)
