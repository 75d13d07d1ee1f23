// SPDX-License-Identifier: Apache-2.0
// Declares the hot loops of the CPU's top-k, once per instruction set. This header must not contain
// inline code, because the linker might then use an AVX-512 copy of that code on every CPU.
#pragma once

#include <cstdint>

namespace mergewise {

/// Without the sign, a float's bits sort like its magnitude. Bit patterns above this one are NaNs.
constexpr std::int32_t kInfinityBits = 0x7f800000;

/// Takes, in order, the elements whose magnitude bits are above the threshold, and the first `ties`
/// of those equal to it, NaN aside.
template <typename Index>
struct CollectJob {
  const float* values;
  std::int64_t count;
  const Index* indices;  ///< of the values; null: first, first + 1, ...
  Index first;
  std::int32_t threshold;
  std::int64_t ties;
  std::int64_t room;  ///< the output's capacity; the loop stops before exceeding it
  Index* out_indices;
  float* out_values;
  /// Unless they are null, the addends are first added to all values, even if the loop stops early.
  /// `sums` then points to the values too.
  const float* addends;
  float* sums;
};

struct Collected {
  std::int64_t taken;
  std::int64_t nans;  ///< among the elements read
  std::int64_t read;  ///< less than the job's count if there was no room
};

/// Counts the digit (magnitude >> shift) & (2^bits - 1) of the elements with magnitude >>
/// prefix_shift == prefix, NaN aside. Element i goes to copy i % copies of the bins, `copies` (1 or
/// 2) times 2^bits of them, since an increment waits for the one before of the same bin.
struct HistogramJob {
  const float* values;
  std::int64_t count;
  std::int32_t prefix;
  int prefix_shift;
  int shift;
  int bits;
  int copies;
  std::int64_t* bins;
};

struct TopKLoops {
  Collected (*collect32)(const CollectJob<std::int32_t>& job);
  Collected (*collect64)(const CollectJob<std::int64_t>& job);
  void (*histogram)(const HistogramJob& job);
  void (*add)(float* sums, const float* addends, std::int64_t count);
};

namespace baseline {
[[nodiscard]] const TopKLoops& top_k_loops();
}
namespace avx2 {
[[nodiscard]] const TopKLoops& top_k_loops();
}
namespace avx512 {
[[nodiscard]] const TopKLoops& top_k_loops();
}

}  // namespace mergewise
