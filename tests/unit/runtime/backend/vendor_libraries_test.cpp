// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/vendor_libraries.hpp"

#include "bench/core/error.hpp"
#include "bench/device/cuda/requirements.hpp"
#include "tests/temporary_directory.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

namespace mergewise {
namespace {

TEST(VendorLibraries, Cuda13NeedsItsDriverAndNoVolta) {
  using ::testing::ElementsAre;
  EXPECT_THAT(usable_cuda_versions({13000, {80, 70}}), ElementsAre(12));
  EXPECT_THAT(usable_cuda_versions({12080, {100}}), ElementsAre(12));
  EXPECT_THAT(usable_cuda_versions({13000, {75, 61}}), ElementsAre(12, 13));
  EXPECT_THAT(usable_cuda_versions({13000, {120}}), ElementsAre(13, 12));
  EXPECT_THAT(usable_cuda_versions({}), ElementsAre(12, 13));
}

TEST(VendorLibraries, TheFixNamesABuildForCuda12OnlyWhereThatWouldRun) {
  using ::testing::HasSubstr;
  EXPECT_THAT(fix_for_driver(12040, 13000), HasSubstr("580 or later, use the portable wheel"));
  EXPECT_EQ(fix_for_driver(11080, 13000), "install driver 580 or later");
  EXPECT_EQ(fix_for_driver(11080, 12090), "install driver 525 or later");
  EXPECT_THAT(fix_for_gpu(70, "choose another"), HasSubstr("CUDA 12"));
  EXPECT_EQ(fix_for_gpu(61, "choose another"), "choose another");
}

TEST(VendorLibraries, AHostWithOnlyAmdsDriverIsToldSo) {
  const TemporaryDirectory root;
  EXPECT_NO_THROW(reject_rocm(root.path()));
  std::filesystem::create_directories(root.path() / "dev/kfd");
  EXPECT_THAT([&] { reject_rocm(root.path()); },
              ::testing::ThrowsMessage<UnsupportedError>(::testing::HasSubstr("(ROCm)")));
  std::filesystem::create_directories(root.path() / "dev/nvidiactl");
  EXPECT_NO_THROW(reject_rocm(root.path()));
}

}  // namespace
}  // namespace mergewise
