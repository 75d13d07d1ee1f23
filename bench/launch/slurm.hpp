// SPDX-License-Identifier: Apache-2.0
// What Slurm knows of the job that this process runs in.
#pragma once

#include "bench/control/rank.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// For a process that no launcher started: a note with the line to use instead, where the job has
/// more nodes or tasks than this one. `words` is the command line.
[[nodiscard]] std::optional<std::string> note_without_srun(const std::vector<std::string>& words,
                                                           const VariableLookup& environment);

}  // namespace mergewise
