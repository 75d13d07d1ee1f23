// SPDX-License-Identifier: Apache-2.0
// Finds what would make a job fit that is too large in every setting of FSDP.
#pragma once

#include "bench/analysis/simulation/scenario.hpp"

#include <string>

namespace mergewise {

/// Returns a sentence with the batch, the sequence length or the number of GPUs at which FSDP
/// leaves 10 % of the memory free. The scenario needs a cluster, and a GPU whose memory is known.
[[nodiscard]] std::string memory_remedy(const Scenario& scenario, DType param_dtype);

}  // namespace mergewise
