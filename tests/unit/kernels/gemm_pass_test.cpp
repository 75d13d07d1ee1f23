// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/gemm_pass.hpp"

#include "kernels/compute/gemm_elements.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <set>
#include <vector>

namespace mergewise {
namespace {

constexpr float kUntouched = -99.0F;
constexpr std::int64_t kGap = 5;  // between operands

using Floats = std::vector<float>;

// Small integers: every product is exact in fp32, whatever the order of the additions.
Floats integers(std::int64_t count) {
  Floats values(static_cast<std::size_t>(count));
  for (std::size_t i = 0; i < values.size(); ++i) values[i] = static_cast<float>(i * 7 % 11) - 5;
  return values;
}

Floats untouched(std::int64_t count) { return Floats(static_cast<std::size_t>(count), kUntouched); }

// A call whose operands follow one another, X first, both among what is read and what is written.
GemmCall call_of(GemmRole role, int m, int n, int k, int block_rows, std::int64_t count) {
  GemmCall call;
  call.role = role;
  call.m = m;
  call.n = n;
  call.k = k;
  call.block_rows = block_rows;
  call.count = count;
  call.w_begin = count * call.x_floats() + kGap;
  call.y_begin = call.w_begin + count * call.w_floats() + kGap;
  return call;
}

std::int64_t floats_of(const GemmCall& call) {
  return call.y_begin + call.count * call.y_floats() + kGap;
}

// The definition, row by row: row r of the windows is row r modulo block_rows of what is in memory.
Floats expected(const GemmCall& call, const Floats& inputs) {
  Floats outputs = untouched(floats_of(call));
  for (std::int64_t p = 0; p < call.count; ++p) {
    const auto x = [&](int r, int l) {
      return static_cast<std::size_t>(p * call.x_floats() + r % call.block_rows * call.k + l);
    };
    const auto w = [&](int j, int l) {
      return static_cast<std::size_t>(call.w_begin + p * call.w_floats() + j * call.k + l);
    };
    const auto y = [&](int r, int j) {
      return static_cast<std::size_t>(call.y_begin + p * call.y_floats() + r * call.n + j);
    };
    const auto dot = [](int terms, const auto& term) {
      float sum = 0;
      for (int i = 0; i < terms; ++i) sum += term(i);
      return sum;
    };
    for (int r = 0; r < call.m; ++r) {
      for (int j = 0; j < call.n && call.role == GemmRole::kForward; ++j) {
        outputs[y(r, j)] = dot(call.k, [&](int l) { return inputs[x(r, l)] * inputs[w(j, l)]; });
      }
      for (int l = 0; l < call.k && call.role == GemmRole::kInputGradient; ++l) {
        outputs[x(r, l)] = dot(call.n, [&](int j) { return inputs[y(r, j)] * inputs[w(j, l)]; });
      }
    }
    for (int j = 0; j < call.n && call.role == GemmRole::kWeightGradient; ++j) {
      for (int l = 0; l < call.k; ++l) {
        outputs[w(j, l)] = dot(call.m, [&](int r) { return inputs[y(r, j)] * inputs[x(r, l)]; });
      }
    }
  }
  return outputs;
}

void expect_right(GemmRole role) {
  struct Shape {
    int m, n, k, block_rows;
    std::int64_t count;
  };
  const std::vector<Shape> shapes{{1, 1, 1, 1, 1},      {3, 4, 5, 3, 1},    {7, 4, 5, 3, 1},
                                  {8, 3, 2, 4, 3},      {5, 7, 9, 1, 2},    {17, 1, 33, 16, 4},
                                  {40, 24, 16, 40, 12}, {100, 8, 27, 33, 2}};
  for (const auto& [m, n, k, block_rows, count] : shapes) {
    SCOPED_TRACE(testing::Message() << m << " x " << n << " x " << k << " by blocks of "
                                    << block_rows << " rows, " << count << " times");
    GemmPass pass;
    pass.gemms = {call_of(role, m, n, k, block_rows, count)};
    const Floats inputs = integers(floats_of(pass.gemms[0]));
    Floats outputs = untouched(floats_of(pass.gemms[0]));
    // Twice: what a pass leaves behind must not change the next one.
    for (int i = 0; i < 2; ++i) {
      run_gemm_pass(pass, inputs.data(), outputs.data());
      EXPECT_EQ(outputs, expected(pass.gemms[0], inputs));
    }
  }
}

TEST(GemmPass, ForwardProductsAreRightForEveryCountAndBlock) { expect_right(GemmRole::kForward); }

TEST(GemmPass, GradientsByInputAreRightForEveryCountAndBlock) {
  expect_right(GemmRole::kInputGradient);
}

TEST(GemmPass, GradientsByWeightAreRightForEveryCountAndBlock) {
  expect_right(GemmRole::kWeightGradient);
}

TEST(GemmPass, RunsAllProductsOfAPassInOrder) {
  GemmPass pass;
  pass.gemms = {call_of(GemmRole::kForward, 8, 8, 8, 8, 1),
                call_of(GemmRole::kForward, 2, 2, 3, 2, 1)};
  for (GemmCall& call : pass.gemms) call.y_begin = 0;
  const Floats inputs = integers(300);
  Floats outputs = untouched(floats_of(pass.gemms[0]));
  run_gemm_pass(pass, inputs.data(), outputs.data());
  // The second overwrites the start of the first one's output.
  Floats wanted = expected(pass.gemms[0], inputs);
  const Floats second = expected(pass.gemms[1], inputs);
  std::copy_n(second.begin(), 4, wanted.begin());
  EXPECT_EQ(outputs, wanted);
}

constexpr TableLookup kLookup{.rows = 5, .width = 3, .positions = 20};

TEST(GemmPass, GathersRowsOfATable) {
  GemmPass pass;
  pass.lookup = kLookup;
  const Floats table = integers(5 * 3);
  Floats outputs = untouched(20 * 3 + kGap);
  run_gemm_pass(pass, table.data(), outputs.data());
  Floats wanted = untouched(20 * 3 + kGap);
  for (std::size_t i = 0; i < 20 * 3; ++i) {
    const auto row = static_cast<std::size_t>(looked_up_row(static_cast<std::int64_t>(i / 3), 5));
    wanted[i] = table[row * 3 + i % 3];
  }
  EXPECT_EQ(outputs, wanted);
}

TEST(GemmPass, ScattersGradientsIntoATableOfZeros) {
  GemmPass pass;
  pass.lookup = kLookup;
  pass.lookup.scatter = true;
  const Floats gradients = integers(20 * 3);
  Floats wanted = untouched(5 * 3 + kGap);
  std::fill_n(wanted.begin(), 5 * 3, 0.0F);
  for (std::size_t i = 0; i < 20 * 3; ++i) {
    const auto row = static_cast<std::size_t>(looked_up_row(static_cast<std::int64_t>(i / 3), 5));
    wanted[row * 3 + i % 3] += gradients[i];
  }
  Floats outputs = untouched(5 * 3 + kGap);
  for (int i = 0; i < 2; ++i) {
    run_gemm_pass(pass, gradients.data(), outputs.data());
    EXPECT_EQ(outputs, wanted) << "pass " << i << ": sums must not grow from pass to pass";
  }
}

TEST(GemmPass, LooksUpRowsAllOverTheTable) {
  std::set<std::int64_t> rows;
  for (std::int64_t i = 0; i < 1000; ++i) rows.insert(looked_up_row(i, 30'522));
  EXPECT_GT(rows.size(), 950U);  // 1000 draws of 30522 without replacement: 16 repeat on average
  EXPECT_GE(*rows.begin(), 0);
  EXPECT_LT(*rows.begin(), 1000);
  EXPECT_GT(*rows.rbegin(), 29'000);
  EXPECT_LT(*rows.rbegin(), 30'522);
}

TEST(GemmPass, SweepsAsManyFloatsAsItSaysOverAndOver) {
  GemmPass pass;
  pass.sweep = {.floats = 100, .read_period = 32, .written_period = 48};
  const Floats inputs = integers(32);
  Floats outputs = untouched(48 + kGap);
  run_gemm_pass(pass, inputs.data(), outputs.data());
  Floats wanted = untouched(48 + kGap);
  for (std::size_t i = 0; i < 100; ++i) wanted[i % 48] = 0.5F * inputs[i % 32];
  EXPECT_EQ(outputs, wanted);
}

TEST(GemmPass, SweepsSavedActivationsFromTheirOwnPlace) {
  GemmPass pass;
  pass.sweep = {.floats = 8,
                .read_period = 8,
                .written_period = 8,
                .saved_floats = 3,
                .saved_begin = 20,
                .written_begin = kGap};
  const Floats inputs = integers(23);
  Floats outputs = untouched(kGap + 8);
  run_gemm_pass(pass, inputs.data(), outputs.data());
  Floats wanted = untouched(kGap);
  for (const std::size_t i : {20U, 21U, 22U, 0U, 1U, 2U, 3U, 4U})
    wanted.push_back(0.5F * inputs[i]);
  EXPECT_EQ(outputs, wanted);
}

}  // namespace
}  // namespace mergewise
