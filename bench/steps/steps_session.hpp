// SPDX-License-Identifier: Apache-2.0
// Runs `mergewise_steps` on one rank. Only rank 0 runs Google Benchmark. It tells the other ranks
// which case to replay and for how many steps, so that they cannot diverge.
#pragma once

#include "bench/measure/session/rank_session.hpp"
#include "bench/steps/library_flags.hpp"

namespace mergewise {

/// Prints the names that the filter selects. It needs no other rank and no GPU.
void list_steps(const RunSettings& settings, const LibraryFlags& flags);

/// Times the cases that the filter selects. All ranks must call this, after initialize_library().
/// `obstacle` is why rank 0 cannot start, or "". Returns ExitCode::kRunFailed on all ranks if a
/// case failed. Throws InputError if the ranks cannot start, or if every case was skipped.
[[nodiscard]] ExitCode steps_session(const RunSettings& asked, const RankAddress& address,
                                     const LibraryFlags& flags, const std::string& obstacle);

}  // namespace mergewise
