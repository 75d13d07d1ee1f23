// SPDX-License-Identifier: Apache-2.0
// Says what to do about a GPU or a driver that is too old for this build. The binary and the
// compression library give the same advice.
#pragma once

#include <string>

namespace mergewise {

/// CUDA numbers its versions as 1000 x major + 10 x minor.
inline constexpr int kCudaMajor = 1000;

/// Returns the fix for a GPU of this compute capability, where 75 stands for 7.5. It is `otherwise`
/// for a GPU that no build supports.
[[nodiscard]] inline std::string fix_for_gpu(int capability, const char* otherwise) {
  if (capability < 70) return otherwise;
  return "use the portable wheel, or build for all GPUs with CUDA 12 (docs/install.md)";
}

/// Returns the fix for a driver that is older than the CUDA runtime. Both are CUDA version numbers.
[[nodiscard]] inline std::string fix_for_driver(int driver, int runtime) {
  if (runtime / kCudaMajor == 12) return "install driver 525 or later";
  const std::string install =
      runtime / kCudaMajor == 13 ? "install driver 580 or later" : "install a newer driver";
  if (driver / kCudaMajor < 12) return install;
  return install + ", use the portable wheel, or build with CUDA 12 (docs/install.md)";
}

}  // namespace mergewise
