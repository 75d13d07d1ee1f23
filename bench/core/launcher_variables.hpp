// SPDX-License-Identifier: Apache-2.0
// Names the environment variables by which a process takes itself for a rank of a job. A child that
// inherited them would join that job, or wait for peers that never come.
#pragma once

#include <string>
#include <vector>

namespace mergewise {

/// Returns the names of those that this process has, from any launcher, including our own.
[[nodiscard]] std::vector<std::string> launcher_variables();

}  // namespace mergewise
