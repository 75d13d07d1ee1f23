// SPDX-License-Identifier: Apache-2.0
// Names the levels of NVTX ranges for the config, the command line and the replay.
#pragma once

#include <string>
#include <vector>

namespace mergewise {

/// Returns the levels from the fewest ranges to the most.
[[nodiscard]] inline std::vector<std::string> nvtx_levels() { return {"off", "groups", "layers"}; }

}  // namespace mergewise
