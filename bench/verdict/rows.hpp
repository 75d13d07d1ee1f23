// SPDX-License-Identifier: Apache-2.0
// Makes the finished row of each case, for a run, a simulation, pooled launches and the results of
// earlier builds alike. The report repeats these rules for files that store no rows.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Returns one row for each case, in their order.
[[nodiscard]] std::vector<CaseRow> rows_of(const StepEvidence& evidence);

/// Returns the labels that the rows of these cases of one set will have.
[[nodiscard]] std::vector<std::string> labels_of(std::span<const CaseChoice> set);

}  // namespace mergewise
