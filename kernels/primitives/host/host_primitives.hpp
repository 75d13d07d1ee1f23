// SPDX-License-Identifier: Apache-2.0
// Implements the building blocks of the compressors on the CPU, such as sums, encoding and top-k.
// Only sources that are compiled once per instruction set may use it. kernels/primitives/README.md
// specifies each primitive, and lists what such sources may call.
#pragma once

#include "kernels/primitives/block_share.hpp"
#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/codes.hpp"
#include "kernels/primitives/compress_stats.hpp"
#include "kernels/primitives/finite.hpp"
#include "kernels/primitives/host/chunk_coder.hpp"
#include "kernels/primitives/host/decoder.hpp"
#include "kernels/primitives/host/host_tools.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/majority.hpp"
#include "kernels/primitives/host/mean_writer.hpp"
#include "kernels/primitives/host/parallel_for.hpp"
#include "kernels/primitives/host/permutation_simd.hpp"
#include "kernels/primitives/host/simd.hpp"
#include "kernels/primitives/host/sparsifier_loops.hpp"
#include "kernels/primitives/host/tiles.hpp"
#include "kernels/primitives/philox.hpp"
#include "kernels/primitives/sample.hpp"
#include "kernels/primitives/sparse_entries.hpp"
#include "kernels/primitives/sums.hpp"

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace mergewise::MERGEWISE_ISA {

class HostPrimitives {
 public:
  explicit HostPrimitives(const HostTools& tools) : tools_(tools) {}

  template <typename F>
  void for_each(std::uint64_t count, const F& f) const {
    in_parts(tools_, count, [&f](const Part& part) {
      const F own = f;  // Nothing can alias this copy, so it stays in registers.
      for (std::uint64_t i = part.begin; i < part.end; ++i) own(i);
    });
  }

  template <typename F>
  void for_each_if(const CompressStats* stats, std::uint64_t count, const F& f) const {
    if (stats->nans > 0 || stats->infinities > 0) for_each(count, f);
  }

  template <typename Source, typename F>
  void for_each_counted(std::uint64_t count, const Source& source, const F& f,
                        CompressStats* stats) const {
    PartNonFiniteCounts nonfinite;
    in_parts(tools_, count, [&](const Part& part) {
      const Source from = source;
      const F own = f;
      NonFiniteCounts found;
      Tile tile;
      for_each_tile(part.begin, part.end, [&](std::uint64_t begin, std::uint32_t size) {
        tile.load(from, begin, size, found);
        for (std::uint32_t j = 0; j < size; ++j) own(begin + j, tile.value[j]);
      });
      nonfinite.of[part.index] = found;
    });
    nonfinite.add_to(stats);
  }

  template <typename F>
  void for_each_block(std::uint64_t n, std::uint64_t full, std::uint32_t rounds, const F& f) const {
    // A block belongs to the part in which it begins.
    in_parts(tools_, n, [&](const Part& part) {
      const F own = f;
      for (std::uint64_t block = (part.begin + full - 1) / full; block * full < part.end; ++block) {
        const BlockShare share{block, block_size(n, full, block), 0, 1};
        for (std::uint32_t round = 0; round < rounds; ++round) own(share, round);
      }
    });
  }

  template <typename F>
  void for_each_element(const BucketView& bucket, const F& f) const {
    for_each_element_of(bucket, [](std::uint32_t) { return true; }, f);
  }

  template <typename Wanted, typename F>
  void for_each_element_of(const BucketView& bucket, const Wanted& wanted, const F& f) const {
    for_each_chunk(tools_, bucket, [&](const Part& part, const BucketView& view) {
      const F own = f;
      for (std::uint64_t c = part.begin; c < part.end; ++c) {
        const Chunk chunk = chunk_of(view, c);
        if (!wanted(chunk.tensor)) continue;
        for (std::uint64_t j = 0; j < chunk.count; ++j) own(chunk.begin + j, chunk.tensor);
      }
    });
  }

  template <typename Source, typename F>
  void sums_by_tensor(const BucketView& bucket, const Source& source, const F& f, double* totals,
                      CompressStats* stats) const {
    using Sum = decltype(f(0.0F));
    if (bucket.tensors == 0) return;
    double* const partial = partial_sums(*tools_.scratch, Sum::kCount * bucket.chunk_count);
    PartNonFiniteCounts nonfinite;
    for_each_chunk(tools_, bucket, [&](const Part& part, const BucketView& view) {
      const Source from = source;
      const F own = f;
      NonFiniteCounts found;
      Tile tile;
      for (std::uint64_t c = part.begin; c < part.end; ++c) {
        const Chunk chunk = chunk_of(view, c);
        LaneSums<Sum> sums;
        for_each_tile(chunk.begin, chunk.begin + chunk.count,
                      [&](std::uint64_t begin, std::uint32_t size) {
                        tile.load(from, begin, size, found);
                        sums.add(tile.value, size, own);
                      });
        for (std::size_t s = 0; s < Sum::kCount; ++s) partial[Sum::kCount * c + s] = sums.total(s);
      }
      nonfinite.of[part.index] = found;
    });
    nonfinite.add_to(stats);
    std::memset(totals, 0, Sum::kCount * bucket.tensors * sizeof *totals);
    for (std::uint64_t c = 0; c < bucket.chunk_count; ++c) {
      const std::uint64_t tensor = chunk_of(bucket, c).tensor;
      for (std::size_t s = 0; s < Sum::kCount; ++s) {
        totals[Sum::kCount * tensor + s] += partial[Sum::kCount * c + s];
      }
    }
  }

  template <typename Code, typename Source>
  void encode(const BucketView& bucket, const RngKey& key, const Source& source,
              const std::byte* scales, std::byte* codes, float* state, CompressStats* stats) const {
    encode_chunks<Code>(bucket, key, source, scales, codes, state, stats, [](auto&&...) {});
  }

  template <typename Code, typename Source>
  void scale_and_encode(const BucketView& bucket, const RngKey& key, const Source& source,
                        double* /*sums*/, std::byte* scales, std::byte* codes, float* state,
                        CompressStats* stats) const {
    // A thread that owns a whole tensor encodes it right after summing it, while it is in a cache.
    const bool whole_tensors = tools_.parts == 1 || bucket.chunk_count == bucket.tensors;
    if (!whole_tensors) set_scales<Code>(bucket, source, scales);
    encode_chunks<Code>(
        bucket, key, source, scales, codes, state, stats,
        [&](auto& coder, const Chunk& chunk, std::uint64_t c, NonFiniteCounts& found) {
          if (!whole_tensors || chunk.begin != begin_of(bucket, chunk.tensor)) return;
          // Encoding counts non-finite values itself, unless the tile is still
          // loaded.
          NonFiniteCounts again;
          const bool one_tile = chunk.count <= TileCoder<Code>::kSize;
          set_scale_of<Code>(bucket, chunk.tensor, c, scales, [&](std::uint64_t own) {
            return coder.totals_of(own == c ? chunk : chunk_of(bucket, own),
                                   one_tile ? found : again);
          });
        });
  }

  template <typename Code>
  void mean_of_codes(const BucketView& bucket, const std::byte* messages, std::uint64_t stride,
                     std::uint64_t scales_at, std::uint32_t ranks, float* mean) const {
    for_each_chunk(tools_, bucket, [&](const Part& part, const BucketView& view) {
      const Decoder<Code> decoder({messages, stride, scales_at, ranks});
      const MeanWriter writer(mean, view.elements);
      const Chunk first = chunk_of(view, part.begin);
      const Chunk last = chunk_of(view, part.end - 1);
      for (std::uint32_t t = first.tensor; t <= last.tensor; ++t) {
        decoder.decode(t, t == first.tensor ? first.begin : begin_of(view, t),
                       t == last.tensor ? last.begin + last.count : begin_of(view, t + 1), writer);
      }
    });
  }

  void majority(const BucketView& bucket, const RngKey& key, const std::byte* messages,
                std::uint64_t stride, std::uint32_t ranks, float* mean) const {
    for_each_chunk(tools_, bucket, [&](const Part& part, const BucketView& view) {
      const Majority majority(messages, stride, ranks);
      const MeanWriter writer(mean, view.elements);
      for (std::uint64_t c = part.begin; c < part.end; ++c) {
        const Chunk chunk = chunk_of(view, c);
        majority.decode(chunk, rng_key_of(view, key, chunk.tensor), writer);
      }
    });
  }

  template <typename Format, typename Source>
  void to_halves(std::uint64_t count, const Source& source, float ranks, std::byte* halves,
                 float* state, CompressStats* stats) const {
    PartNonFiniteCounts nonfinite;
    in_parts(tools_, count, [&](const Part& part) {
      const Source from = source;
      NonFiniteCounts found;
      Tile tile;
      Tile restored;
      const bool exact = (bits_of(ranks) & 0x007FFFFFU) == 0;  // a power of two
      for_each_tile(part.begin, part.end, [&](std::uint64_t begin, std::uint32_t size) {
        tile.load_raw(from, begin, size, found);
        std::byte* const to = halves + 2 * begin;
        if (exact) {
          narrow<Format>(tile.value, size, [=](auto x) { return x * (1 / ranks); }, to);
        } else {
          narrow<Format>(tile.value, size, [=](auto x) { return x / ranks; }, to);
        }
        if (state == nullptr) return;
        widen<Format>(to, size, restored.value);
        for (std::uint32_t j = 0; j < size; ++j) {
          state[begin + j] = finite_or_zero(tile.value[j] - ranks * restored.value[j]);
        }
      });
      nonfinite.of[part.index] = found;
    });
    nonfinite.add_to(stats);
  }

  template <typename Format>
  void from_halves(std::uint64_t count, const std::byte* halves, float* values) const {
    in_parts(tools_, count, [=](const Part& part) {
      const MeanWriter writer(values, count);
      for_each_tile(part.begin, part.end, [&](std::uint64_t begin, std::uint32_t size) {
        alignas(kSimdPadding) float tile[kTile];
        widen<Format>(halves + 2 * begin, size, tile);
        writer.write(tile, size, begin);
      });
    });
  }

  void top_k(const float* values, std::uint64_t n, std::uint64_t k, const SparseEntries& entries,
             CompressStats* stats, std::uint64_t* selected) const {
    select_top_k(*tools_.scratch, values, n, k, entries, stats, selected);
  }

  void top_k_with_residual(const float* gradient, float* residual, std::uint64_t n, std::uint64_t k,
                           const SparseEntries& entries, CompressStats* stats) const {
    select_top_k_of_sums(*tools_.scratch, gradient, residual, n, k, entries, stats);
    for_each(k, [=](std::uint64_t j) {
      const std::int64_t index = entries.index(j);
      if (index == kNoIndex) return;
      __builtin_prefetch(residual + index, 1);
      residual[index] = 0;
    });
    for_each_if(stats, n, [=](std::uint64_t i) { residual[i] = finite_or_zero(residual[i]); });
  }

  template <typename F>
  void sampled_thresholds(const BucketView& bucket, const RngKey& key, double density,
                          const F& magnitude, float* thresholds, float* scratch) const {
    for_each_chunk(tools_, bucket, [&](const Part& part, const BucketView& view) {
      for (std::uint64_t c = part.begin; c < part.end; ++c) {
        const Chunk chunk = chunk_of(view, c);
        if (chunk.begin != begin_of(view, chunk.tensor)) continue;
        const Sample sample = sample_of(count_of(view, chunk.tensor), density,
                                        draw_block(rng_key_of(view, key, chunk.tensor), 0).word[0]);
        gather_sample(sample, chunk.begin, magnitude, scratch + chunk.begin);
        thresholds[chunk.tensor] =
            select_largest(scratch + chunk.begin, sample.count, sample.selected);
      }
    });
  }

  template <typename MakeStep, typename Threshold>
  void top_k_of_hits(const BucketView& bucket, const float* gradient, float* pairs,
                     const MakeStep& make_step, const Threshold& threshold_of, std::uint64_t k,
                     const SparseEntries& entries, CompressStats* stats, std::uint64_t* selected,
                     float* candidates) const {
    const ChunkHits hits = chunk_hits(*tools_.scratch, bucket, candidates);
    PartNonFiniteCounts nonfinite;
    for_each_chunk(tools_, bucket, [&](const Part& part, const BucketView& view) {
      nonfinite.of[part.index] =
          collect_hits(view, part, gradient, pairs, make_step(), threshold_of, hits);
    });
    nonfinite.add_to(stats);
    select_among_hits(*tools_.scratch, bucket, hits, k, entries, selected);
  }

  template <typename Entries>
  void mean_of_ascending(std::uint64_t n, std::uint64_t count, std::uint32_t ranks,
                         const Entries& entries, float factor, float* mean) const {
    if (n == 0) return;
    const AscendingSum<Entries> sum(entries, count, ranks, factor);
    in_parts(tools_, n, [&](const Part& part) { sum.write(part, mean, n); });
  }

  template <typename F>
  void for_each_place(std::uint64_t n, std::uint64_t k, const RngKey& key, const float* values,
                      const F& f, CompressStats* stats) const {
    const PermutationTable places(n, k, key);
    PartNonFiniteCounts nonfinite;
    in_parts(tools_, k, [&](const Part& part) {
      const F own = f;
      NonFiniteCounts found;
      places.for_each(part.begin, part.end, values, [&](std::uint64_t j, std::uint64_t place) {
        const float x = values[place];
        found.nans += is_nan(x) ? 1U : 0U;
        found.infinities += is_infinite(x) ? 1U : 0U;
        own(j, place, finite_or_zero(x));
      });
      nonfinite.of[part.index] = found;
    });
    nonfinite.add_to(stats);
  }

 private:
  template <typename Code, typename Source>
  void set_scales(const BucketView& bucket, const Source& source, std::byte* scales) const {
    constexpr std::uint64_t kDoubles = sizeof(Totals<Code>) / sizeof(double);
    double* const partial = partial_sums(*tools_.scratch, kDoubles * bucket.chunk_count);
    for_each_chunk(tools_, bucket, [&](const Part& part, const BucketView& view) {
      ChunkCoder<Code, Source> coder(source, {});
      NonFiniteCounts ignored;
      for (std::uint64_t c = part.begin; c < part.end; ++c) {
        const Totals<Code> totals = coder.totals_of(chunk_of(view, c), ignored);
        std::memcpy(partial + kDoubles * c, &totals, sizeof totals);
      }
    });
    std::uint64_t first = 0;
    for (std::uint32_t tensor = 0; tensor < bucket.tensors; ++tensor) {
      first = set_scale_of<Code>(bucket, tensor, first, scales, [partial](std::uint64_t c) {
        Totals<Code> totals;
        std::memcpy(static_cast<void*>(&totals), partial + kDoubles * c, sizeof totals);
        return totals;
      });
    }
  }

  // Calls before(coder, chunk, chunk index, the thread's non-finite counts) before encoding each
  // chunk.
  template <typename Code, typename Source, typename Before>
  void encode_chunks(const BucketView& bucket, const RngKey& key, const Source& source,
                     const std::byte* scales, std::byte* codes, float* state, CompressStats* stats,
                     const Before& before) const {
    auto* const bytes = reinterpret_cast<std::uint8_t*>(codes);
    PartNonFiniteCounts nonfinite;
    BoundaryBytes boundaries;
    for_each_chunk(tools_, bucket, [&](const Part& part, const BucketView& view) {
      ChunkCoder<Code, Source> coder(source, key);
      CodeWriter<Code::kBits> writer(bytes, boundaries.of[part.index],
                                     chunk_of(view, part.begin).begin);
      NonFiniteCounts found;
      for (std::uint64_t c = part.begin; c < part.end; ++c) {
        const Chunk chunk = chunk_of(view, c);
        before(coder, chunk, c, found);
        coder.encode(chunk, rng_key_of(view, key, chunk.tensor).tensor, scales, state, writer,
                     found);
      }
      nonfinite.of[part.index] = found;
    });
    boundaries.add_to(bytes);
    nonfinite.add_to(stats);
  }

  HostTools tools_;
};

}  // namespace mergewise::MERGEWISE_ISA
