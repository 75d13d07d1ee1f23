// SPDX-License-Identifier: Apache-2.0
// Writes a mean piece by piece. An ordinary store first reads its cache line from memory, which
// doubles the traffic, so a mean that no cache would keep is written with non-temporal stores.
#pragma once

#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/host/host_tools.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/simd.hpp"

#include <cstdint>
#include <cstring>

#if defined(__SSE2__)
#include <immintrin.h>
#endif

namespace mergewise::MERGEWISE_ISA {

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

  [[nodiscard]] bool streams() const { return streams_; }
  [[nodiscard]] float* address_of(std::uint64_t element) const { return mean_ + element; }
  /// Returns the first element from this one on that begins a cache line.
  [[nodiscard]] std::uint64_t next_line(std::uint64_t element) const {
    return element +
           (0 - reinterpret_cast<std::uintptr_t>(address_of(element))) % 64 / sizeof(float);
  }

  /// Writes to an address that is aligned to the vector, in the mean of a writer that streams().
  static void stream_vector(float* to, FloatVector values) {
#if defined(__AVX2__)
    _mm256_stream_ps(to, values);
#elif defined(__SSE2__)
    _mm_stream_ps(to, values);
#else
    store_floats(to, values);
#endif
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
  }

  /// Writes the first `count` of the values, from element `at` on.
  template <std::uint32_t kCount>
  [[gnu::always_inline]] void write(const float (&values)[kCount], std::uint32_t count,
                                    std::uint64_t at) const {
    float* const to = mean_ + at;
#if defined(__SSE2__)
    if (streams_) {
      if (count < kCount || !aligned(to)) return stream(values, count, to);
      return reinterpret_cast<std::uintptr_t>(to) % 32 == 0 ? stream_from<0>(values, to)
                                                            : stream_from<4>(values, to);
    }
#endif
    // The pieces are too short for the hardware prefetcher.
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

  // The fence keeps the stores in order, because a half-written cache line may be flushed on its
  // own.
  [[gnu::always_inline]] static void stream_four(const float* from, float* to) {
    _mm_stream_ps(to, _mm_loadu_ps(from));
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
  }

  // to + kFirst is aligned to 32 bytes.
  template <std::uint32_t kFirst, std::uint32_t kCount>
  [[gnu::always_inline]] static void stream_from(const float (&from)[kCount], float* to) {
    std::uint32_t i = 0;
#if defined(__AVX2__)
    for (; i < kFirst; i += 4) stream_four(from + i, to + i);
#pragma GCC unroll 8
    for (; i < kCount - 7; i += 8) {
      // A load across two recent stores would wait until both are done.
      _mm256_stream_ps(to + i, kFirst == 0 ? _mm256_loadu_ps(from + i)
                                           : _mm256_loadu2_m128(from + i + 4, from + i));
      __atomic_signal_fence(__ATOMIC_SEQ_CST);
    }
#endif
    for (; i < kCount; i += 4) stream_four(from + i, to + i);
  }

  static void stream(const float* from, std::uint32_t count, float* to) {
    const auto one = [&](std::uint32_t i) {
      _mm_stream_si32(reinterpret_cast<int*>(to + i), static_cast<int>(bits_of(from[i])));
    };
    std::uint32_t i = 0;
    for (; i < count && !aligned(to + i); ++i) one(i);
    for (; i + 4 <= count; i += 4) stream_four(from + i, to + i);
    for (; i < count; ++i) one(i);
  }
#endif

  float* mean_;
  bool streams_;
};

}  // namespace mergewise::MERGEWISE_ISA
