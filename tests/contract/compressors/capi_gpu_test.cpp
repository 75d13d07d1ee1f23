// SPDX-License-Identifier: Apache-2.0
// Checks that the C interface for CUDA gives the CPU's bits, on the caller's streams and in its
// memory.
#include "bench/device/cuda/cuda_device.hpp"
#include "tests/contract/compressors/gpu_caller.hpp"

#include <gtest/gtest.h>

namespace mergewise::test {
namespace {

class GpuCapi : public testing::TestWithParam<Case> {};

TEST_P(GpuCapi, GivesTheHostsBitsAndSpreadsAnOverflow) {
  const GpuList list = list_gpus();
  if (list.gpus.empty()) GTEST_SKIP() << list.reason;
  GpuCaller caller;
  ASSERT_EQ(mw_check_device(0), 0) << mw_error();
  expect_capi_like_host(caller, GetParam(), false);
  expect_capi_like_host(caller, GetParam(), true);
}

INSTANTIATE_TEST_SUITE_P(All, GpuCapi, testing::ValuesIn(capi_cases()), name_of_case);

// Another kernel than in a small bucket writes the flag.
TEST(GpuCapiOfLargeBuckets, FlagsOnlyTheOverflows) {
  const GpuList list = list_gpus();
  if (list.gpus.empty()) GTEST_SKIP() << list.reason;
  GpuCaller caller;
  const Group bucket{{20000}, {false}};
  CapiRanks ranks(caller, {"topk", {}}, bucket, false);
  const auto is_nan = [](float x) { return std::isnan(x); };
  std::vector<Floats> gradients(CapiRanks::kCount, gradient_of(bucket.sizes, 1));
  gradients[2][19999] = std::nanf("");
  EXPECT_TRUE(std::ranges::all_of(ranks.mean(gradients, 0), is_nan));
  gradients[2][19999] = 0;
  EXPECT_TRUE(std::ranges::none_of(ranks.mean(gradients, 1), is_nan));
}

TEST(GpuCarryOver, UndoesRescalesAndSaves) {
  const GpuList list = list_gpus();
  if (list.gpus.empty()) GTEST_SKIP() << list.reason;
  GpuCaller caller;
  expect_state_to_be_carried_over(caller);
}

}  // namespace
}  // namespace mergewise::test
