// SPDX-License-Identifier: Apache-2.0
// This file is compiled once per instruction set, which MERGEWISE_ISA names. It may call only
// inline code that is always inlined or in that namespace, because the linker might otherwise use
// an AVX-512 copy of that code on every CPU. A test checks this.
#include "kernels/blocks/block_loops.hpp"

#include "kernels/blocks/block_code.hpp"
#include "kernels/primitives/host/mean_writer.hpp"
#include "kernels/primitives/host/simd.hpp"

#include <cstring>

namespace mergewise::MERGEWISE_ISA {
namespace {

using blocks::Code;
using blocks::kHalf;

// The steps of a run are computed together, which hides the latency of their divisions.
constexpr std::uint32_t kRunBlocks = 8;
constexpr std::size_t kBlock = kBlockElements;

// Up to kRunBlocks consecutive blocks of one tensor and one share.
struct Run {
  std::uint64_t first_element;
  std::uint32_t elements;
  std::uint32_t blocks;
  std::uint32_t in_share;   // the index of its first block there
  std::uint32_t in_tensor;  // likewise
  std::uint32_t id;
};

std::uint32_t at_most(std::uint32_t limit, std::uint64_t n) {
  return n < limit ? static_cast<std::uint32_t>(n) : limit;
}

// Calls body(run) for the share's part of the bucket, and returns how many blocks that is.
template <typename Body>
std::uint32_t for_each_run(const BlockView& view, std::uint32_t share, const Body& body) {
  const std::uint32_t first = share * view.share_blocks;
  if (first >= view.blocks) return 0;
  const std::uint32_t end = at_most(view.blocks, first + view.share_blocks);
  const BlockTensor* row = blocks::row_of(view, first);
  for (std::uint32_t block = first; block < end;) {
    if (block == row[1].first_block) ++row;
    const std::uint32_t count = at_most(kRunBlocks, at_most(end, row[1].first_block) - block);
    const std::uint64_t element = blocks::element_of(*row, block);
    body(Run{element, at_most(count * kBlockElements, row[1].first_element - element), count,
             block - first, block - row->first_block, row->id});
    block += count;
  }
  return end - first;
}

// Fills what follows the first `used` blocks of a share with zeros.
template <unsigned kBits>
void clear_rest(const BlockView& view, std::uint32_t used, std::byte* share) {
  std::memset(share + Code<kBits>::levels_at(used), 0,
              Code<kBits>::levels_at(view.share_blocks - used));
  const std::uint64_t steps_end = Code<kBits>::step_at(view, used);
  std::memset(share + steps_end, 0, view.share_bytes - steps_end);
}

// Narrows the magnitudes of codes to bytes, and gives them the signs of `x`.
[[gnu::always_inline]] inline void to_signed_bytes(const std::int32_t (&wide)[kHalf],
                                                   const float* x, std::int8_t* bytes) {
#if defined(__AVX2__)
  const auto codes = [&](std::size_t i) __attribute__((always_inline)) {
    return _mm256_sign_epi32(load_vector(wide + i), load_vector(x + i));
  };
  for (std::size_t i = 0; i < kHalf; i += 32) {
    const __m256i packed = _mm256_packs_epi16(_mm256_packs_epi32(codes(i), codes(i + 8)),
                                              _mm256_packs_epi32(codes(i + 16), codes(i + 24)));
    store_vector(bytes + i,
                 _mm256_permutevar8x32_epi32(packed, _mm256_setr_epi32(0, 4, 1, 5, 2, 6, 3, 7)));
  }
#else
  for (std::size_t i = 0; i < kHalf; ++i) {
    bytes[i] = static_cast<std::int8_t>(blocks::with_sign_of(x[i], wide[i]));
  }
#endif
}

// This is Code<8>::root_of(), but two exact square roots would take as long as all the rest of
// encoding. The estimates of x86 are off by at most 0.07 after both.
[[gnu::always_inline]] inline void fourth_roots(const float (&y)[kBlock], float (&roots)[kBlock]) {
#if defined(__AVX2__)
  for (std::size_t i = 0; i < kBlock; i += kVectorFloats) {
    store_floats(roots + i,
                 _mm256_rsqrt_ps(_mm256_rsqrt_ps(VectorLoad{}(y + i))) + blocks::kRootMargin);
  }
#else
  for (std::size_t i = 0; i < kBlock; ++i) roots[i] = Code<8>::root_of(y[i]);
#endif
}

// This is Code::code_for() in several short loops, so that few operations wait for each other.
template <unsigned kBits>
[[gnu::always_inline]] inline void write_levels(const float* __restrict x, float inverse,
                                                std::uint32_t key, std::byte* __restrict to) {
  alignas(64) float y[kBlock];
  alignas(64) float roots[kBlock];
  alignas(64) float fractions[kBlock];
#pragma GCC unroll 8
  for (std::uint32_t j = 0; j < kHalf; ++j) {
    const blocks::Draws draws = blocks::draws_of(key, j);
    fractions[j] = blocks::fraction_of(draws.low);
    (fractions + kHalf)[j] = blocks::fraction_of(draws.high);
    y[j] = Code<kBits>::in_steps(x[j], inverse);
    (y + kHalf)[j] = Code<kBits>::in_steps((x + kHalf)[j], inverse);
  }
  if constexpr (kBits == 8) fourth_roots(y, roots);
  const auto magnitude = [&](std::size_t i) __attribute__((always_inline)) {
    return Code<kBits>::rounded(y[i], kBits == 8 ? roots[i] : Code<kBits>::root_of(y[i]),
                                fractions[i]);
  };
  alignas(64) std::int32_t wide[2][kHalf];
#pragma GCC unroll 8
  for (std::size_t j = 0; j < kHalf; ++j) {
    wide[0][j] = magnitude(j);
    wide[1][j] = magnitude(kHalf + j);
  }
  alignas(64) std::int8_t bytes[2][kHalf];
  to_signed_bytes(wide[0], x, bytes[0]);
  to_signed_bytes(wide[1], x + kHalf, bytes[1]);
  for (std::size_t j = 0; j < kHalf; ++j) {
    const auto low = static_cast<std::uint8_t>(bytes[0][j]);
    const auto high = static_cast<std::uint8_t>(bytes[1][j]);
    if constexpr (kBits == 8) {
      to[j] = static_cast<std::byte>(low);
      to[kHalf + j] = static_cast<std::byte>(high);
    } else {
      to[j] = static_cast<std::byte>((low & 0x0F) | high << 4);
    }
  }
}

// `x` has whole blocks. ahead(block) may prefetch, so that memory is busy during the arithmetic.
template <unsigned kBits, typename Ahead>
void encode_run(const BlockView& view, const Run& run, const float* x, std::uint32_t key,
                std::byte* share, const Ahead& ahead) {
  std::int32_t largest[kRunBlocks] = {};
  for (std::uint32_t b = 0; b < run.blocks; ++b) {
    std::int32_t most = 0;
    for (std::size_t i = 0; i < kBlock; ++i) {
      const std::int32_t magnitude = blocks::magnitude_of(x[b * kBlock + i]);
      most = magnitude > most ? magnitude : most;
    }
    largest[b] = most;
  }
  std::uint32_t steps[kRunBlocks];
  std::uint32_t keys[kRunBlocks];
  float inverses[kRunBlocks];
#pragma GCC unroll 1  // Unrolled, it would not be vectorized.
  for (std::uint32_t b = 0; b < kRunBlocks; ++b) {
    steps[b] = Code<kBits>::step_for(largest[b]);
    inverses[b] = 1 / blocks::step_value(steps[b] == 0 ? Code<kBits>::kLeastStep : steps[b]);
    keys[b] = blocks::block_key(key, run.id, run.in_tensor + b);
  }
  std::byte* const steps_to = share + Code<kBits>::step_at(view, run.in_share);
  for (std::uint32_t b = 0; b < run.blocks; ++b) {
    std::byte* const to = share + Code<kBits>::levels_at(run.in_share + b);
    ahead(b);
    for (std::size_t i = 0; i < Code<kBits>::kBytes; i += 64) __builtin_prefetch(to + 2048 + i, 1);
    store(steps_to, b, static_cast<std::uint16_t>(steps[b]));
    if (blocks::has_levels(steps[b])) {
      write_levels<kBits>(x + b * kBlock, inverses[b], keys[b], to);
    } else {
      std::memset(to, 0, Code<kBits>::kBytes);
    }
  }
}

// Returns `count` elements as floats, in `wide` if they must be converted.
const float* floats_at(const std::byte* from, std::uint32_t count, DType dtype, float* wide) {
  if (dtype == DType::kFloat32) return reinterpret_cast<const float*>(from);
  dtype == DType::kFloat16 ? widen<Fp16>(from, count, wide) : widen<Bf16>(from, count, wide);
  return wide;
}

// Writes the sum of the run's inputs to `x`, and fills its last block with zeros.
void sum_inputs(const Run& run, const EncodeBlocks& call, const std::byte* from,
                std::uint64_t stride_bytes, DType dtype, float* __restrict x) {
  alignas(64) float wide[kRunBlocks * kBlock];
  const float* in = floats_at(from, run.elements, dtype, wide);
  for (std::size_t i = 0; i < run.elements; ++i) x[i] = in[i] * call.scale;
  for (std::uint32_t input = 1; input < call.inputs; ++input) {
    in = floats_at(from + input * stride_bytes, run.elements, dtype, wide);
    for (std::size_t i = 0; i < run.elements; ++i) x[i] += in[i] * call.scale;
  }
  for (std::size_t i = run.elements; i < run.blocks * kBlock; ++i) x[i] = 0;
}

template <unsigned kBits>
void encode(const BlockView& view, const EncodeBlocks& call, std::uint32_t key, DType dtype) {
  const std::size_t size = dtype == DType::kFloat32 ? sizeof(float) : sizeof(std::uint16_t);
  const bool as_it_is = dtype == DType::kFloat32 && call.inputs == 1 && call.scale == 1;
  const auto* from = static_cast<const std::byte*>(call.input);
  alignas(64) float sum[kRunBlocks * kBlock];
  for (std::uint32_t i = 0; i < call.share_count; ++i) {
    std::byte* const share = call.output + i * view.share_bytes;
    const std::uint32_t used = for_each_run(view, call.first_share + i, [&](const Run& run) {
      const bool in_place = as_it_is && run.elements % kBlock == 0;
      if (!in_place) sum_inputs(run, call, from, call.stride * size, dtype, sum);
      // The whole next run is needed at once for its steps, so this fetches the one after it.
      const auto ahead = [&](std::uint32_t block) __attribute__((always_inline)) {
        for (std::uint32_t input = 0; input < call.inputs; ++input) {
          const std::byte* const next =
              from + size * (input * call.stride + (2 * kRunBlocks + block) * kBlock);
          for (std::size_t line = 0; line < size * kBlock; line += 64) {
            __builtin_prefetch(next + line);
          }
        }
      };
      encode_run<kBits>(view, run, in_place ? reinterpret_cast<const float*>(from) : sum, key,
                        share, ahead);
      from += size * run.elements;
    });
    clear_rest<kBits>(view, used, share);
  }
}

// The levels of kVectorFloats elements from j on, and of those from j + kHalf on.
struct LevelPair {
  FloatVector low;
  FloatVector high;
};

Ints signed_bytes_at(const std::byte* bytes) {
#if defined(__AVX2__)
  return reinterpret_cast<Ints>(_mm256_cvtepi8_epi32(_mm_cvtsi64_si128(load<long long>(bytes))));
#else
  // Each lane shifts its own byte to the top, which SSE2 does with a multiplication.
  using Words [[gnu::vector_size(sizeof(Ints))]] = std::uint32_t;
  return reinterpret_cast<Ints>(load<std::uint32_t>(bytes) * Words{1 << 24, 1 << 16, 1 << 8, 1}) >>
         24;
#endif
}

template <unsigned kBits>
FloatVector levels_of(Ints codes) {
  const auto code = __builtin_convertvector(codes, FloatVector);
  return Code<kBits>::level_of(
      code, reinterpret_cast<FloatVector>(reinterpret_cast<Ints>(code) & 0x7FFFFFFF));
}

template <unsigned kBits>
LevelPair read_levels(const std::byte* levels, std::size_t j) {
  if constexpr (kBits == 8) {
    return {levels_of<8>(signed_bytes_at(levels + j)),
            levels_of<8>(signed_bytes_at(levels + kHalf + j))};
  } else {
    const Ints both = signed_bytes_at(levels + j);
    return {levels_of<4>(both << 28 >> 28), levels_of<4>(both >> 4)};
  }
}

// Sums the senders' copies of one block. A part of the block stays in registers for all senders.
template <unsigned kBits>
void sum_senders(const BlockView& view, const ReduceBlocks& call, std::uint32_t block, float* x) {
  constexpr std::size_t kPairs = 4;
  // The product of a small step and the weight would be denormal, and could be flushed to zero.
  const float weight = 1 / call.divisor;
  for (std::size_t first = 0; first < kHalf; first += kPairs * kVectorFloats) {
    LevelPair sums[kPairs] = {};
    const std::byte* share = call.input;
    for (std::uint32_t input = 0; input < call.inputs; ++input, share += view.share_bytes) {
      const float step =
          blocks::step_value(load<std::uint16_t>(share + Code<kBits>::step_at(view, block)));
      const std::byte* const levels = share + Code<kBits>::levels_at(block);
      __builtin_prefetch(levels + 2048 + first * kBits / 4);
      for (std::size_t p = 0; p < kPairs; ++p) {
        const LevelPair pair = read_levels<kBits>(levels, first + p * kVectorFloats);
        sums[p].low += pair.low * step * weight;
        sums[p].high += pair.high * step * weight;
      }
    }
    for (std::size_t p = 0; p < kPairs; ++p) {
      store_floats(x + first + p * kVectorFloats, sums[p].low);
      store_floats(x + kHalf + first + p * kVectorFloats, sums[p].high);
    }
  }
}

template <unsigned kBits>
void reduce(const BlockView& view, const ReduceBlocks& call, std::uint32_t key) {
  alignas(64) float sum[kRunBlocks * kBlock];
  const std::uint32_t used = for_each_run(view, call.share, [&](const Run& run) {
    for (std::uint32_t b = 0; b < run.blocks; ++b) {
      sum_senders<kBits>(view, call, run.in_share + b, sum + b * kBlock);
    }
    encode_run<kBits>(view, run, sum, key, call.output, [](std::uint32_t) {});
  });
  clear_rest<kBits>(view, used, call.output);
}

// Calls write(values, count, first element) for each block of the bucket.
template <unsigned kBits, typename Write>
void decode_blocks(const BlockView& view, const std::byte* message, const Write& write) {
  for (std::uint32_t i = 0; i * view.share_blocks < view.blocks; ++i) {
    const std::byte* const share = message + i * view.share_bytes;
    for_each_run(view, i, [&](const Run& run) {
      const std::byte* const steps = share + Code<kBits>::step_at(view, run.in_share);
      for (std::uint32_t b = 0; b < run.blocks; ++b) {
        const std::byte* const levels = share + Code<kBits>::levels_at(run.in_share + b);
        for (std::size_t at = 0; at < Code<kBits>::kBytes; at += 64) {
          __builtin_prefetch(levels + 2048 + at);
        }
        const float step = blocks::step_value(load<std::uint16_t>(steps, b));
        alignas(64) float x[kBlock];
        for (std::size_t j = 0; j < kHalf; j += kVectorFloats) {
          const LevelPair pair = read_levels<kBits>(levels, j);
          store_floats(x + j, pair.low * step);
          store_floats(x + kHalf + j, pair.high * step);
        }
        write(x, at_most(kBlockElements, run.elements - b * kBlock),
              run.first_element + b * kBlock);
      }
    });
  }
}

template <unsigned kBits, typename Format>
void decode_halves(const BlockView& view, const DecodeBlocks& call) {
  const float limit = blocks::limit_of<Format>(call.mean);
  decode_blocks<kBits>(
      view, call.input, [&](float (&x)[kBlock], std::uint32_t count, std::uint64_t element) {
        for (float& value : x) value = blocks::saturated(value, limit);
        narrow<Format>(
            x, count, [](auto value) { return value; },
            static_cast<std::byte*>(call.output) + sizeof(std::uint16_t) * element);
      });
}

template <unsigned kBits>
void decode(const BlockView& view, const DecodeBlocks& call, DType dtype) {
  if (dtype == DType::kFloat16) return decode_halves<kBits, Fp16>(view, call);
  if (dtype == DType::kBfloat16) return decode_halves<kBits, Bf16>(view, call);
  const MeanWriter writer(static_cast<float*>(call.output), view.elements);
  decode_blocks<kBits>(view, call.input,
                       [&](const float (&x)[kBlock], std::uint32_t count, std::uint64_t element) {
                         writer.write(x, count, element);
                       });
}

template <unsigned kBits>
constexpr BlockLoops kLoops{encode<kBits>, reduce<kBits>, decode<kBits>};

}  // namespace

const BlockLoops& block_loops(std::uint32_t bits) { return bits == 8 ? kLoops<8> : kLoops<4>; }

}  // namespace mergewise::MERGEWISE_ISA
