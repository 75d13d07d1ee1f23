// SPDX-License-Identifier: Apache-2.0
// Lists the cases of a config under the names that they have in Google Benchmark.
#pragma once

#include "bench/measure/run/case_set.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Returns whether each run adjusts the job to a ratio. A repeated result keeps its adjustment.
[[nodiscard]] bool is_fitted_anew(const LoadedWorkload& job);

/// Returns a set of one case for each case of the config, in the order of `mergewise run`. They
/// point into `settings`.
[[nodiscard]] std::vector<CaseSet> list_single_cases(const RunSettings& settings);

/// Returns "step/MODEL/STRATEGY/COMPRESSOR/batch:B[/ratio:R]/ranks:N" for each of these cases, with
/// options after commas. A name depends only on what was asked for its own case, so that a history
/// survives a changed plan or a longer config. If a ratio chooses the batch, that is
/// "batch:fitted".
[[nodiscard]] std::vector<std::string> step_names(const RunSettings& settings);

}  // namespace mergewise
