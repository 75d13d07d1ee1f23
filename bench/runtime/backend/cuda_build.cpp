// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/cuda_build.hpp"

#include <set>
#include <sstream>

namespace mergewise {

CudaBuild cuda_build() {
  CudaBuild build{MERGEWISE_CUDA_VERSION, {}, MERGEWISE_HAS_GPU_MODULE != 0};
  std::istringstream targets(MERGEWISE_CUDA_TARGETS);
  for (std::string target; targets >> target;) build.targets.push_back(target);
  return build;
}

bool CudaBuild::has_one_target() const {
  std::set<std::string> kinds;
  for (const std::string& target : targets) kinds.insert(target.substr(target.find('_') + 1));
  // CMake's words "all" and "all-major" stand for many targets.
  return kinds.size() == 1 && !targets.front().starts_with("all");
}

}  // namespace mergewise
