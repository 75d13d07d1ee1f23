// SPDX-License-Identifier: Apache-2.0
// Tiles of elements to codes of a few bits. A code is what kernels/compress/coded.hpp says.
#pragma once

#include "kernels/primitives/codes.hpp"
#include "kernels/primitives/host/coins.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/tiles.hpp"
#include "kernels/primitives/philox.hpp"

#include <cstddef>
#include <cstdint>

namespace mergewise::MERGEWISE_ISA {

/// The draws or coins of a tile's elements, of which the first is number `first`, a multiple of 8.
template <Draws kDraws>
struct TileDraws {
  alignas(kOverrun) std::uint16_t draw[kDrawnTile + kOverrun];

  void make(const DrawKey& key, std::uint64_t first, std::uint32_t count) {
    if constexpr (kDraws == Draws::kAll) {
      draw_blocks(key, first / kDrawsPerBlock,
                  static_cast<std::uint32_t>((count + kDrawsPerBlock - 1) / kDrawsPerBlock), draw);
    } else {
      const Coins<kDrawnTile> coins(key, first, count);
      for (std::uint32_t j = 0; j < count; j += 64) {
        const std::uint64_t some = coins.from(j);
        for (std::uint32_t i = 0; i < 64; ++i) draw[j + i] = some >> i & 1U;
      }
    }
  }
};

template <typename Code>
class TileCoder {
 public:
  static constexpr std::uint32_t kSize = Code::kDraws == Draws::kAll ? kDrawnTile : kTile;

  /// Codes of the tile's first `count` values; `kept`, unless null, gets what they keep. `drawn`:
  /// the number of the first one's draw.
  template <typename Scale>
  void encode(const Tile& tile, std::uint32_t count, const Scale& scale, const DrawKey& key,
              std::uint64_t drawn, float* kept) {
    const bool zeros = Code::kDraws == Draws::kCoinsOfZeros && tile.has_zero();
    if (Code::kDraws == Draws::kAll || zeros) {
      draws_.make(key, drawn, count);
      encode_values(tile.value, draws_.draw, count, scale, codes_.code);
    } else {
      encode_values(tile.value, nullptr, count, scale, codes_.code);
    }
    if (kept != nullptr) keep(tile.value, codes_.code, count, scale, kept);
  }

  [[nodiscard]] TileCodes<Code::kBits>& codes() { return codes_; }

 private:
  template <typename Scale>
  static void encode_values(const float* __restrict x, const std::uint16_t* __restrict draws,
                            std::uint32_t count, const Scale scale, std::uint8_t* __restrict code) {
    if (draws == nullptr) {
      for (std::uint32_t j = 0; j < count; ++j) {
        code[j] = static_cast<std::uint8_t>(Code::code(scale, x[j], 0));
      }
    } else {
      for (std::uint32_t j = 0; j < count; ++j) {
        code[j] = static_cast<std::uint8_t>(Code::code(scale, x[j], draws[j]));
      }
    }
  }

  template <typename Scale>
  static void keep(const float* __restrict x, const std::uint8_t* __restrict code,
                   std::uint32_t count, const Scale scale, float* __restrict memory) {
    for (std::uint32_t j = 0; j < count; ++j) {
      memory[j] = Code::kept(x[j], Code::decoded(scale, code[j]));
    }
  }

  TileDraws<Code::kDraws> draws_;
  TileCodes<Code::kBits> codes_;
};

}  // namespace mergewise::MERGEWISE_ISA
