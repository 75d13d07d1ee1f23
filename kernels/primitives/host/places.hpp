// SPDX-License-Identifier: Apache-2.0
// Many places of one permutation. A round of its network has only about sqrt(n) different inputs,
// so all their results are drawn once and then looked up.
#pragma once

#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/vectors.hpp"
#include "kernels/primitives/permutation.hpp"

#include <cstdint>

namespace mergewise::MERGEWISE_ISA {

/// permuted() for k places among n. It takes 256 KiB, of which a smaller n touches less.
class Places {
 public:
  Places(std::uint64_t n, std::uint64_t k, const DrawKey& key)
      : n_(n), key_(key), half_bits_(half_bits_of(n)) {
    // The tables are drawn in vectors, several times as fast as single places.
    tabled_ = half_bits_ <= kMostBits && 8 * k >= std::uint64_t{1} << half_bits_;
    for (std::uint64_t round = 0; tabled_ && round < kRounds; ++round) draw_table(round);
  }

  /// Calls f(j, place) for every j in [begin, end), in any order. `target` is the array that f
  /// accesses at the place.
  template <typename F>
  void for_each(std::uint64_t begin, std::uint64_t end, const float* target, const F& f) const {
    if (tabled_) return walk(begin, end, target, f);
    for (std::uint64_t j = begin; j < end; ++j) f(j, permuted(j, n_, key_));
  }

 private:
  static constexpr unsigned kMostBits = 14;
  static constexpr std::uint32_t kBatch = 256;

  // Entry j has come as far as `at`.
  struct Walker {
    std::uint32_t j;
    std::uint32_t at;
  };

  void draw_table(std::uint64_t round) {
    constexpr std::uint32_t kAtOnce = 64;
    const std::uint32_t size = 1U << half_bits_;
    std::uint16_t draws[kAtOnce * kDrawsPerBlock];
    for (std::uint32_t first = 0; first < size; first += kAtOnce) {
      const std::uint32_t count = size - first < kAtOnce ? size - first : kAtOnce;
      draw_blocks(key_, round << 32 | first, count, draws);
      for (std::uint32_t i = 0; i < count; ++i) {
        tables_[round * size + first + i] =
            static_cast<std::uint16_t>(draws[i * kDrawsPerBlock] & (size - 1));
      }
    }
  }

  [[nodiscard]] std::uint32_t through_network(std::uint32_t at) const {
    std::uint32_t left = at >> half_bits_;
    std::uint32_t right = at & ((1U << half_bits_) - 1);
    for (std::uint64_t round = 0; round < kRounds; round += 2) {
      left ^= (tables_ + (round << half_bits_))[right];
      right ^= (tables_ + ((round + 1) << half_bits_))[left];
    }
    return left << half_bits_ | right;
  }

  // A batch takes one step at a time, so that no branch depends on who has arrived.
  template <typename F>
  void walk(std::uint64_t begin, std::uint64_t end, const float* target, const F& f) const {
    Walker walking[kBatch];
    Walker arrived[kBatch];
    std::uint32_t count = 0;
    for (auto next = static_cast<std::uint32_t>(begin); next < end || count > 0;) {
      for (; next < end && count < kBatch; ++next) walking[count++] = {next, next};
      for (std::uint32_t i = 0; i < count; ++i) walking[i].at = through_network(walking[i].at);
      std::uint32_t done = 0;
      for (std::uint32_t i = 0; i < count; ++i) {
        const Walker walker = walking[i];
        walking[i - done] = walker;
        arrived[done] = walker;
        done += walker.at < n_ ? 1 : 0;
      }
      count -= done;
      for (std::uint32_t i = 0; i < done; ++i) __builtin_prefetch(target + arrived[i].at);
      for (std::uint32_t i = 0; i < done; ++i) f(arrived[i].j, arrived[i].at);
    }
  }

  std::uint64_t n_;
  DrawKey key_;
  unsigned half_bits_;
  bool tabled_;
  std::uint16_t tables_[kRounds << kMostBits];
};

}  // namespace mergewise::MERGEWISE_ISA
