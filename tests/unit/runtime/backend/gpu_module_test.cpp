// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/gpu_module.hpp"

#include "bench/core/error.hpp"
#include "tests/support/paths.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <string>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

auto rejects(const std::string& part) {
  return ThrowsMessage<UnsupportedError>(AllOf(HasSubstr("no GPU can be used: "), HasSubstr(part)));
}

TEST(GpuModule, NamesTheFileThatIsMissing) {
  EXPECT_THAT([] { (void)load_gpu_module("/nowhere/mergewise_gpu.so"); },
              rejects("there is no /nowhere/mergewise_gpu.so"));
}

TEST(GpuModule, NamesTheLibraryThatIsMissing) {
  const std::string file =
      test::build_path("tests/unit/runtime/backend/libmergewise_needs_missing.so");
  EXPECT_THAT([&] { (void)load_gpu_module(file); },
              rejects("libmergewise_missing.so is not found: install it"));
}

TEST(GpuModule, SaysWhatIsWrongWithAnyOtherFile) {
  const std::string file = testing::TempDir() + "mergewise_no_module.so";
  std::ofstream(file) << "text";
  EXPECT_THAT([&] { (void)load_gpu_module(file); }, rejects("cannot be loaded"));
}

}  // namespace
}  // namespace mergewise
