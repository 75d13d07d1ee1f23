// SPDX-License-Identifier: Apache-2.0
// Makes the request of `mergewise run` from its file, result or model, and from the flags that
// override its keys. `mergewise simulate` predicts a run from the same request.
#pragma once

#include "bench/cli/run/run_arguments.hpp"
#include "bench/config/run_request.hpp"
#include "bench/measure/repeat/stored_run.hpp"

namespace mergewise {

struct RunSource {
  RunRequest request;
  std::vector<std::string> notes{};
  std::vector<std::string> ignored_key_notes{};  ///< on the keys that only a simulation reads
  std::optional<StoredRun> stored{};             ///< the result that is repeated
  JobOwner owner = JobOwner::kUser;
  std::vector<StrategyCommand> commands{};  ///< the user's own strategies
};

/// The workloads still have their batches for both devices, or none. Throws InputError.
[[nodiscard]] RunSource source_of(const RunArguments& arguments);

}  // namespace mergewise
