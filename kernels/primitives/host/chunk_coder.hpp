// SPDX-License-Identifier: Apache-2.0
// Computes the scales and the codes of one thread's chunks on the CPU. The parameter `Code` is a
// quantizer, such as Qsgd.
#pragma once

#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/parallel_for.hpp"
#include "kernels/primitives/host/qsgd_simd.hpp"
#include "kernels/primitives/host/tile_coder.hpp"
#include "kernels/primitives/host/tiles.hpp"

#include <cstddef>
#include <cstdint>

namespace mergewise::MERGEWISE_ISA {

/// The sums and the largest magnitude of a chunk or a tensor, from which a scale is computed.
template <typename Code>
struct Totals {
  using Sum = decltype(typename Code::Sum{}(0.0F));

  double sums[Sum::kCount] = {};
  std::uint32_t largest = 0;  ///< as bits, which sort like the magnitudes

  void add(const Totals& next) {
    for (std::size_t s = 0; s < Sum::kCount; ++s) sums[s] += next.sums[s];
    largest = next.largest > largest ? next.largest : largest;
  }
};

/// Sets the scale of the tensor that begins with chunk `first`, from totals_of(c) of its chunks.
/// Returns the next tensor's first chunk.
template <typename Code, typename F>
std::uint64_t set_scale_of(const BucketView& bucket, std::uint32_t tensor, std::uint64_t first,
                           std::byte* scales, const F& totals_of) {
  const std::uint64_t count = count_of(bucket, tensor);
  const std::uint64_t end = first + (count + kChunk - 1) / kChunk;
  Totals<Code> totals;
  for (std::uint64_t c = first; c < end; ++c) totals.add(totals_of(c));
  Code::store_scale(Code::scale_from(totals.sums, float_of(totals.largest), count), scales, tensor);
  return end;
}

template <typename Code, typename Source>
class ChunkCoder {
 public:
  ChunkCoder(const Source& source, const RngKey& key) : generator_(key), source_(source) {}

  [[nodiscard, gnu::always_inline]] Totals<Code> totals_of(const Chunk& chunk,
                                                           NonFiniteCounts& nonfinite) {
    if constexpr (TunedLoops<Code>::kExist) {
      // This path leaves the tile's magnitudes unset.
      static_assert(!Code::kNeedsLargest && Code::kDraws == Draws::kAll);
      if (chunk.count <= kSize && chunk.count % kLanes == 0) {
        Totals<Code> totals;
        totals.sums[0] =
            TunedLoops<Code>::load_and_sum(source_, chunk.begin, chunk.count, tile_.value);
        const bool finite = __builtin_isfinite(totals.sums[0]);
        loaded_ = finite ? chunk.begin : kNoTile;
        if (finite) return totals;
      }
    }
    return totals_by_tiles(chunk, nonfinite);
  }

  /// Encodes a chunk. `tensor_id` selects the random sequence. Unless `state` is null, it receives
  /// the new state.
  void encode(const Chunk& chunk, std::uint32_t tensor_id, const std::byte* scales, float* state,
              CodeWriter<Code::kBits>& writer, NonFiniteCounts& nonfinite) {
    generator_.set_tensor(tensor_id);
    const auto scale = Code::scale(scales, chunk.tensor);
    for_each_tile<kSize>(chunk.begin, chunk.begin + chunk.count,
                         [&](std::uint64_t begin, std::uint32_t size) {
                           load<Code::kDraws != Draws::kAll>(begin, size, nonfinite);
                           coder_.encode(tile_, size, scale, generator_,
                                         chunk.offset + (begin - chunk.begin), source_, begin);
                           if (state != nullptr) coder_.keep(tile_, size, scale, state + begin);
                           writer.write(coder_.codes(), begin, size);
                         });
  }

 private:
  static constexpr std::uint32_t kSize = TileCoder<Code>::kSize;
  static constexpr std::uint64_t kNoTile = ~std::uint64_t{0};

  [[nodiscard]] Totals<Code> totals_by_tiles(const Chunk& chunk, NonFiniteCounts& nonfinite) {
    using Sum = typename Totals<Code>::Sum;
    Totals<Code> totals;
    LaneSums<Sum> sums;
    for_each_tile<kSize>(chunk.begin, chunk.begin + chunk.count,
                         [&](std::uint64_t begin, std::uint32_t size) {
                           chunk.count > kSize ? load<true>(begin, size, nonfinite)
                                               : load<false>(begin, size, nonfinite);
                           sums.add(tile_.value, size, typename Code::Sum{});
                           if (tile_.max_magnitude > totals.largest)
                             totals.largest = tile_.max_magnitude;
                         });
    for (std::size_t s = 0; s < Sum::kCount; ++s) totals.sums[s] = sums.total(s);
    return totals;
  }

  // A tensor of one tile, such as a QSGD bucket, is still loaded from computing its sums.
  template <bool kPrefetches>
  void load(std::uint64_t begin, std::uint32_t size, NonFiniteCounts& nonfinite) {
    if (begin != loaded_) tile_.load<kPrefetches>(source_, begin, size, nonfinite);
    loaded_ = begin;
  }

  PhiloxGenerator generator_;
  const Source source_;
  std::uint64_t loaded_ = kNoTile;
  Tile tile_;
  TileCoder<Code> coder_;
};

}  // namespace mergewise::MERGEWISE_ISA
