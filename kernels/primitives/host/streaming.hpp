// SPDX-License-Identifier: Apache-2.0
// Writes a mean piece by piece. An ordinary store first reads its cache line from memory, which
// doubles the traffic, so a mean that no cache would keep is written with non-temporal stores.
#pragma once

#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/host/instruction_set.hpp"

#include <cstdint>
#include <cstring>

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

namespace mergewise::MERGEWISE_ISA {

/// A mean of fewer elements is left in the caches for its next reader.
inline constexpr std::uint64_t kStreamedElements = std::uint64_t{1} << 22;

/// One thread's writer. Other threads see what it wrote once it is destroyed.
class MeanWriter {
 public:
  /// `mean` is not owned, and has `elements` floats in all.
  MeanWriter(float* mean, std::uint64_t elements)
      : mean_(mean), streams_(elements >= kStreamedElements) {}
  MeanWriter(const MeanWriter&) = delete;
  MeanWriter& operator=(const MeanWriter&) = delete;
#if defined(__SSE2__)
  ~MeanWriter() {
    if (streams_) _mm_sfence();
  }
#endif

  /// Writes the first `count` of the values, from element `at` on.
  template <std::uint32_t kCount>
  [[gnu::always_inline]] void write(const float (&values)[kCount], std::uint32_t count,
                                    std::uint64_t at) const {
    float* const to = mean_ + at;
#if defined(__SSE2__)
    if (streams_) {
      if (count < kCount || !aligned(to)) return stream(values, count, to);
      for (std::uint32_t i = 0; i < kCount; i += 4) _mm_stream_ps(to + i, _mm_loadu_ps(values + i));
      return;
    }
#endif
    // The pieces are too short for processors to foresee the next ones.
    for (std::uint32_t i = 0; i < kCount; i += 16) __builtin_prefetch(to + 1024 + i, 1);
    if (count == kCount) {
      std::memcpy(to, values, sizeof values);  // A few stores, not a call.
    } else {
      std::memcpy(to, values, count * sizeof(float));
    }
  }

 private:
#if defined(__SSE2__)
  static bool aligned(const float* to) { return reinterpret_cast<std::uintptr_t>(to) % 16 == 0; }

  static void stream(const float* from, std::uint32_t count, float* to) {
    const auto one = [&](std::uint32_t i) {
      _mm_stream_si32(reinterpret_cast<int*>(to + i), static_cast<int>(bits_of(from[i])));
    };
    std::uint32_t i = 0;
    for (; i < count && !aligned(to + i); ++i) one(i);
    for (; i + 4 <= count; i += 4) _mm_stream_ps(to + i, _mm_loadu_ps(from + i));
    for (; i < count; ++i) one(i);
  }
#endif

  float* mean_;
  [[maybe_unused]] bool streams_;
};

}  // namespace mergewise::MERGEWISE_ISA
