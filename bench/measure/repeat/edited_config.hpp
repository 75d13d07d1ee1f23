// SPDX-License-Identifier: Apache-2.0
// Finds what the config inside a result names, but the result has no case of. A repetition measures
// the stored cases, so it would ignore such an edit.
#pragma once

#include "bench/measure/repeat/stored_run.hpp"
#include "bench/result/result.hpp"

#include <cstddef>
#include <vector>

namespace mergewise {

/// Returns whether any stored set has this compressor.
[[nodiscard]] bool has_cases(const StoredRun& run, const ChoiceConfig& compressor);

/// Throws InputError for a strategy, compressor or workload without a case, unless the stored run
/// itself may have left it out. `entries` has each stored workload's index in the config.
void check_config_has_cases(const Result& result, const std::vector<std::size_t>& entries,
                            StoredRun& run);

}  // namespace mergewise
