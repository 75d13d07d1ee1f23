// SPDX-License-Identifier: Apache-2.0
// Quantizes one tile of elements on the CPU. The parameter `Code` is a quantizer, such as Qsgd.
#pragma once

#include "kernels/primitives/codes.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/philox_simd.hpp"
#include "kernels/primitives/host/qsgd_simd.hpp"
#include "kernels/primitives/host/random_bits.hpp"
#include "kernels/primitives/host/tiles.hpp"
#include "kernels/primitives/philox.hpp"

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace mergewise::MERGEWISE_ISA {

template <typename Code>
class TileCoder {
 public:
  static constexpr std::uint32_t kSize = Code::kDraws == Draws::kAll ? kDrawnTile : kTile;
  /// The number of elements whose random numbers and codes are computed at once.
  static constexpr std::uint32_t kStep = 256;

  /// Encodes the tile's first `count` values. `drawn` is the first value's index in the random
  /// sequence, a multiple of 8. The tile came from element `begin` of the source, whose later tiles
  /// are prefetched meanwhile.
  template <typename Scale, typename Source>
  void encode(const Tile& tile, std::uint32_t count, const Scale scale,
              const PhiloxGenerator& generator, std::uint64_t drawn, const Source& source,
              std::uint64_t begin) {
    for (std::uint32_t j = 0; j < count; j += kStep) {
      const std::uint32_t size = count - j < kStep ? count - j : kStep;
      alignas(kSimdPadding) std::uint16_t draws[kStep];
      const auto of_draws = [&draws](std::size_t i) { return draws[i]; };
      if constexpr (Code::kDraws == Draws::kAll) {
        prefetch_source<kStep / 2>(source, begin + j);
        generator.draw((drawn + j) / kDrawsPerBlock, (size + 7) / 8, draws);
        prefetch_source<kStep / 2>(source, begin + j + kStep / 2);
        if constexpr (TunedLoops<Code>::kExist) {
          if (size % kLanes == 0 &&
              TunedLoops<Code>::try_code(tile.value + j, size, scale, draws, codes_.code + j)) {
            continue;
          }
        }
        code(tile.value + j, size, scale, of_draws, codes_.code + j);
      } else if (Code::kDraws == Draws::kBitForZeros && tile.has_zero()) {
        const RandomBits<kStep> random_bits(generator, drawn + j, size);
        for (std::uint32_t i = 0; i < kStep; ++i)
          draws[i] = random_bits.from(i / 64 * 64) >> i % 64 & 1U;
        code(tile.value + j, size, scale, of_draws, codes_.code + j);
      } else {
        code(tile.value + j, size, scale, [](std::size_t) { return 0U; }, codes_.code + j);
      }
    }
  }

  /// Writes the new state of the values that were encoded last.
  template <typename Scale>
  void keep(const Tile& tile, std::uint32_t count, const Scale scale,
            float* __restrict next_state) const {
    const std::uint8_t* __restrict const codes = codes_.code;
    for (std::uint32_t j = 0; j < count; ++j) {
      next_state[j] = Code::next_state(tile.value[j], Code::decoded(scale, codes[j]));
    }
  }

  [[nodiscard]] TileCodes<Code::kBits>& codes() { return codes_; }

 private:
  // Compilers need many instructions to narrow words to bytes, so to_bytes() does that separately.
  template <typename Scale, typename Draw>
  static void code(const float* x, std::uint32_t count, const Scale scale, const Draw& draw,
                   std::uint8_t* codes) {
    alignas(kSimdPadding) std::uint32_t words[kStep];
    if (count == kStep) {
      for (std::size_t j = 0; j < kStep; ++j) words[j] = Code::code(scale, x[j], draw(j));
    } else {
      std::memset(words, 0, sizeof words);
      for (std::size_t j = 0; j < count; ++j) words[j] = Code::code(scale, x[j], draw(j));
    }
    to_bytes(words, codes);
  }

  TileCodes<Code::kBits> codes_;
};

}  // namespace mergewise::MERGEWISE_ISA
