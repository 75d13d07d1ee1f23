// SPDX-License-Identifier: Apache-2.0
// Loads the finished cases of an earlier result.json for `mergewise run --resume`, after checking
// that the two runs are comparable.
#pragma once

#include "bench/result/result.hpp"

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

/// Returns 16 random hex digits. They do not depend on a config's seed.
[[nodiscard]] std::string new_run_id();

/// Sorts the cases by the places of their sets in `order`. Sets that it lacks come last.
void sort_sets(std::vector<CaseRecord>& cases, const std::vector<SetKey>& order);

/// Returns the entry of Result::order for a block of this case, such as "resnet50/wfbp/none/4".
[[nodiscard]] std::string block_name(const CaseRecord& record);

/// Copies the run id and the finished case sets of `file`, which are those without a partial or
/// failed case, into a result that has no cases yet. Throws InputError if the file is not a result,
/// if it measured something else, or with another method. `result` is then unchanged. Returns
/// whether the file had cases, and `result` now has all of them.
[[nodiscard]] bool resume_from(Result& result, const std::filesystem::path& file);

/// Throws InputError if a resumed run's cases of this model ran its convolutions in another way.
void check_same_convolutions(const Result& result, const std::string& model, std::int64_t batch,
                             const GpuCompute& compute);

}  // namespace mergewise
