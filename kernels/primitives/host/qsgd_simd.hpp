// SPDX-License-Identifier: Apache-2.0
// Implements QSGD's two loops with AVX2. They
// give the bits of kernels/compress/qsgd.hpp, which the other instruction sets vectorize.
#pragma once

#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/simd.hpp"
#include "kernels/primitives/host/tiles.hpp"

#include <cstddef>
#include <cstdint>

namespace mergewise {
struct Qsgd;
}

namespace mergewise::MERGEWISE_ISA {

/// A specialization replaces a quantizer's general loops, for multiples of kLanes elements.
template <typename Code>
struct TunedLoops {
  static constexpr bool kExist = false;
};

#if defined(__AVX2__) && !defined(__AVX512F__)
template <>
struct TunedLoops<Qsgd> {
  static constexpr bool kExist = true;

  /// Copies elements to `values`, and returns the sum of their squares in the order of LaneSums.
  /// The sum is finite if and only if all elements are.
  template <typename Source>
  static double load_and_sum(const Source source, std::uint64_t begin, std::uint32_t count,
                             float* values) {
    static_assert(kLanes == 32);
    __m256d lanes[8] = {};
    for (std::size_t row = 0; row < count; row += kLanes) {
      for (std::size_t v = 0; v < 8; ++v) {
        const __m128 four =
            source.of(begin + row + 4 * v, [](const float* from) { return _mm_loadu_ps(from); });
        // A float's square is exact in a double, so fusing changes no bit.
        const __m256d wide = _mm256_cvtps_pd(four);
        lanes[v] = _mm256_fmadd_pd(wide, wide, lanes[v]);
      }
      for (std::size_t v = 0; v < 4; ++v)
        store_floats(values + row + 8 * v, vector_of(source, begin + row + 8 * v));
    }
    const __m256d last = ((lanes[0] + lanes[4]) + (lanes[2] + lanes[6])) +
                         ((lanes[1] + lanes[5]) + (lanes[3] + lanes[7]));
    return (last[0] + last[2]) + (last[1] + last[3]);
  }

  /// Writes Qsgd::code() of each value without dividing. Returns false if a code may be wrong,
  /// which happens for one element in 11,000. The caller must then compute them all again.
  ///
  /// Let r be the `exact` of Qsgd::code() in units of 2^-16, rounded half down. The level is then
  /// (r + 65535 - draw) >> 16. An estimate of r gives the same level unless that sum is within its
  /// error of a multiple of 65536.
  template <typename Scale>
  [[nodiscard]] static bool try_code(const float* values, std::uint32_t count, const Scale scale,
                                     const std::uint16_t* draws, std::uint8_t* codes) {
    const float factor = scale.norm > 0 ? 127 * 65536.0F / scale.norm : 0;
    if (!__builtin_isfinite(factor)) return false;
    // Adding 2^23 leaves the rounded number in the low three bytes of a float.
    const __m256 offset = _mm256_set1_ps(0x1p23F + 65535 + kMaxError);
    __m256i nearest = _mm256_set1_epi32(-1);
    const auto eight_at = [&](std::size_t i) {
      const __m256i x = load_vector(values + i);
      const __m256 estimate = _mm256_fmadd_ps(
          _mm256_castsi256_ps(x & _mm256_set1_epi32(0x7FFFFFFF)), _mm256_set1_ps(factor), offset);
      const __m128i drawn = _mm_loadu_si128(reinterpret_cast<const __m128i_u*>(draws + i));
      const __m256i sum =
          _mm256_sub_epi32(_mm256_castps_si256(estimate), _mm256_cvtepu16_epi32(drawn));
      nearest = _mm256_min_epu16(nearest, sum);
      return _mm256_sign_epi32(_mm256_srli_epi32(sum, 16), x);
    };
    const auto sixteen_at = [&](std::size_t i) {
      return _mm256_packs_epi32(eight_at(i), eight_at(i + 8)) & _mm256_set1_epi16(0xFF);
    };
    for (std::size_t row = 0; row < count; row += kLanes) {
      const __m256i packed = _mm256_packus_epi16(sixteen_at(row), sixteen_at(row + 16));
      store_vector(codes + row,
                   _mm256_permutevar8x32_epi32(packed, _mm256_setr_epi32(0, 4, 1, 5, 2, 6, 3, 7)));
    }
    const __m256i doubts = _mm256_subs_epu16(_mm256_set1_epi32(2 * kMaxError), nearest);
    return _mm256_testz_si256(doubts, doubts) != 0;
  }

 private:
  // Since r < 2^23, the two roundings in `exact`, that of r and that of the factor each add at most
  // 0.5. The estimate's own adds 0.5, or 1.5 where it passes 2^24. The error is a whole number.
  static constexpr int kMaxError = 3;
};
#endif

}  // namespace mergewise::MERGEWISE_ISA
