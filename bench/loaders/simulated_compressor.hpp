// SPDX-License-Identifier: Apache-2.0
// Chooses the times that a run with `compute: {compressors: simulated}` waits for.
#pragma once

#include "bench/loaders/load_workloads.hpp"

#include <optional>

namespace mergewise {

/// Returns the costs in the config, in the workload's profile or in its stored result, or else
/// those that are modeled for the config's accelerator. Returns nothing if real kernels are timed,
/// or if nothing is compressed. `stored` is the set that is repeated, or null.
[[nodiscard]] std::optional<CompressorCost> simulated_compressor_cost(
    const RunConfig& config, const LoadedWorkload& loaded, int ranks,
    const ChoiceConfig& compressor, const StoredSet* stored);

}  // namespace mergewise
