// SPDX-License-Identifier: Apache-2.0
// Tells what CUDA code this binary was built with.
#pragma once

#include <string>
#include <vector>

namespace mergewise {

struct CudaBuild {
  std::string version;               ///< nvcc's version; "" for a build without CUDA
  std::vector<std::string> targets;  ///< such as "sm_80" for real code and "compute_90" for PTX
  bool gpu_module = false;           ///< The module that `--device cuda` loads was built too.

  /// Returns whether all targets are for the same compute capability.
  [[nodiscard]] bool has_one_target() const;
};

[[nodiscard]] CudaBuild cuda_build();

}  // namespace mergewise
