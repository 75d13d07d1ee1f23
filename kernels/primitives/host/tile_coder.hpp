// SPDX-License-Identifier: Apache-2.0
// Tiles of elements to codes of a few bits. A code is what kernels/compress/coded.hpp says.
#pragma once

#include "kernels/primitives/codes.hpp"
#include "kernels/primitives/host/coins.hpp"
#include "kernels/primitives/host/draws.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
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
  /// Elements that are drawn for and coded in one go.
  static constexpr std::uint32_t kStep = 256;

  /// Codes the tile's first `count` values. `drawn`: the number of the first one's draw, a multiple
  /// of 8. The tile came from element `begin` of the source, whose next tiles are asked for on the
  /// way.
  template <typename Scale, typename Source>
  void encode(const Tile& tile, std::uint32_t count, const Scale scale, const Generator& generator,
              std::uint64_t drawn, const Source& source, std::uint64_t begin) {
    for (std::uint32_t j = 0; j < count; j += kStep) {
      const std::uint32_t size = count - j < kStep ? count - j : kStep;
      alignas(kOverrun) std::uint16_t draws[kStep];
      const auto of_draws = [&draws](std::size_t i) { return draws[i]; };
      if constexpr (Code::kDraws == Draws::kAll) {
        foresee<kStep / 2>(source, begin + j);
        generator.draw((drawn + j) / kDrawsPerBlock, (size + 7) / 8, draws);
        foresee<kStep / 2>(source, begin + j + kStep / 2);
        code(tile.value + j, size, scale, of_draws, codes_.code + j);
      } else if (Code::kDraws == Draws::kCoinsOfZeros && tile.has_zero()) {
        const Coins<kStep> coins(generator, drawn + j, size);
        for (std::uint32_t i = 0; i < kStep; ++i) draws[i] = coins.from(i / 64 * 64) >> i % 64 & 1U;
        code(tile.value + j, size, scale, of_draws, codes_.code + j);
      } else {
        code(
            tile.value + j, size, scale, [](std::size_t) { return 0U; }, codes_.code + j);
      }
    }
  }

  /// What the memory keeps of the values that were coded last.
  template <typename Scale>
  void keep(const Tile& tile, std::uint32_t count, const Scale scale,
            float* __restrict kept) const {
    const std::uint8_t* __restrict const codes = codes_.code;
    for (std::uint32_t j = 0; j < count; ++j) {
      kept[j] = Code::kept(tile.value[j], Code::decoded(scale, codes[j]));
    }
  }

  [[nodiscard]] TileCodes<Code::kBits>& codes() { return codes_; }

 private:
  // Compilers narrow words to bytes with many instructions, so that is done apart.
  template <typename Scale, typename Draw>
  static void code(const float* x, std::uint32_t count, const Scale scale, const Draw& draw,
                   std::uint8_t* codes) {
    alignas(kOverrun) std::uint32_t words[kStep];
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
