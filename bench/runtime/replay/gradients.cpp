// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/gradients.hpp"

#include "bench/stats/random.hpp"

#include <cmath>

namespace mergewise {
namespace {

// Ranks repeat with this period, which bounds the sums: 4096 ranks x (63 + 5 x 63) < 2^24.
constexpr int kRankPeriod = 64;

struct Pattern {
  int base;   // -63..63
  int slope;  // 1..5: what each rank adds
};

// The multipliers spread neighbouring elements and tensors; a swapped or shifted element shows.
// Loops over the elements are vectorized only if all arithmetic has at most 32 bits.
std::uint32_t mix(std::size_t tensor, std::size_t element) {
  return static_cast<std::uint32_t>(element) * 2654435761U +
         static_cast<std::uint32_t>(tensor) * 2246822519U;
}

Pattern pattern(std::size_t tensor, std::size_t element) {
  const std::uint32_t mixed = mix(tensor, element);
  return {static_cast<std::uint16_t>(mixed >> 16U) % 127 - 63,
          static_cast<int>((mixed >> 9U) % 5U) + 1};
}

// Sum of (rank % kRankPeriod) over ranks 0..ranks-1.
int sum_of_ranks(int ranks) {
  const int whole = ranks / kRankPeriod;
  const int rest = ranks % kRankPeriod;
  return whole * (kRankPeriod * (kRankPeriod - 1) / 2) + rest * (rest - 1) / 2;
}

#ifdef __x86_64__
template <typename Loop>
__attribute__((target("avx2"), flatten)) auto with_avx2(const Loop& loop) {
  return loop();
}
#endif

// Before AVX2, x86 multiplies vectors of 32-bit integers at a third of the speed. All values are
// small integers, so the instructions do not change them.
template <typename Loop>
auto vectorized(const Loop& loop) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2") != 0) return with_avx2(loop);
#endif
  return loop();
}

}  // namespace

float local_gradient(int rank, std::size_t tensor, std::size_t element) {
  const Pattern p = pattern(tensor, element);
  return static_cast<float>(p.base + p.slope * (rank % kRankPeriod));
}

float reduced_gradient(int ranks, std::size_t tensor, std::size_t element) {
  const Pattern p = pattern(tensor, element);
  return static_cast<float>(p.base * ranks + p.slope * sum_of_ranks(ranks));
}

void fill_gradient(std::span<float> values, int rank, std::size_t tensor, std::size_t first) {
  vectorized([=] {
    for (std::size_t i = 0; i < values.size(); ++i)
      values[i] = local_gradient(rank, tensor, first + i);
  });
}

float small_gradient(int rank, std::size_t tensor, std::size_t element) {
  std::uint32_t mixed = mix(tensor, element) + static_cast<std::uint32_t>(rank) * 3266489917U;
  // Ranks and tensors must not be shifts of one another.
  mixed = (mixed ^ (mixed >> 15U)) * 2246822519U;
  constexpr auto kValues = static_cast<std::uint16_t>(2 * kLargestSmallGradient + 1);
  return static_cast<float>(static_cast<std::uint16_t>(mixed >> 16U) % kValues) -
         kLargestSmallGradient;
}

void fill_small_gradient(std::span<float> values, int rank, std::size_t tensor, std::size_t first) {
  vectorized([=] {
    for (std::size_t i = 0; i < values.size(); ++i)
      values[i] = small_gradient(rank, tensor, first + i);
  });
}

void fill_normal(std::span<float> values, std::uint64_t seed) {
  constexpr int kFields = 8;  // of 16 bits
  constexpr float kMean = kFields * 32767.5F;
  const float deviation = std::sqrt(static_cast<float>(kFields) / 12.0F) * 65536.0F;
  SplitMix64 random(seed);
  for (float& value : values) {
    constexpr std::uint64_t kEvenFields = 0x0000FFFF0000FFFFU;
    std::uint64_t halves = 0;
    for (int word = 0; word < 2; ++word) {
      const std::uint64_t bits = random.next();
      halves += (bits & kEvenFields) + (bits >> 16U & kEvenFields);
    }
    value = static_cast<float>(static_cast<std::int32_t>(halves + (halves >> 32U)));
  }
  for (float& value : values) value = 0.01F * (value - kMean) / deviation;
}

std::optional<GradientMismatch> find_mismatch(std::span<const float> values, int ranks,
                                              std::size_t tensor, std::size_t first) {
  // A loop without an exit is vectorized.
  const int differs = vectorized([=] {
    int any = 0;
    for (std::size_t i = 0; i < values.size(); ++i)
      any |= static_cast<int>(values[i] != reduced_gradient(ranks, tensor, first + i));
    return any;
  });
  for (std::size_t i = 0; differs != 0 && i < values.size(); ++i) {
    const float expected = reduced_gradient(ranks, tensor, first + i);
    // Written so that NaN counts as a mismatch.
    if (!(values[i] == expected)) return GradientMismatch{first + i, values[i], expected};
  }
  return std::nullopt;
}

}  // namespace mergewise
