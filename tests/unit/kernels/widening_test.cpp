// SPDX-License-Identifier: Apache-2.0
#include "kernels/compress/widening.hpp"

#include "kernels/primitives/bytes.hpp"
#include "kernels/primitives/half.hpp"

#include <gtest/gtest.h>

#include <cmath>
#include <numeric>
#include <vector>

namespace mergewise {
namespace {

// Some more than all there are, so that the last ones fill no vector.
template <typename Format>
void expect_the_portable_bits() {
  std::vector<std::uint16_t> halves(65'536 + 5);
  std::iota(halves.begin(), halves.end(), std::uint16_t{0});
  std::vector<float> floats(halves.size());
  widen(Format::kType, halves.data(), floats);
  for (std::size_t i = 0; i < halves.size(); ++i) {
    const std::uint32_t expected = Format::to_bits(halves[i]);
    if (std::isnan(float_of(expected))) {
      ASSERT_TRUE(std::isnan(floats[i])) << i;
    } else {
      ASSERT_EQ(bits_of(floats[i]), expected) << i;
      floats[i] *= 1.5F;  // Every other one then lies midway between two halves.
    }
  }
  narrow(Format::kType, floats, halves.data());
  for (std::size_t i = 0; i < halves.size(); ++i) {
    ASSERT_EQ(halves[i], Format::from_bits(bits_of(floats[i]))) << i;
  }
}

TEST(Widening, ConvertsEveryFp16AsThePortableCodeDoes) { expect_the_portable_bits<Fp16>(); }
TEST(Widening, ConvertsEveryBf16AsThePortableCodeDoes) { expect_the_portable_bits<Bf16>(); }

}  // namespace
}  // namespace mergewise
