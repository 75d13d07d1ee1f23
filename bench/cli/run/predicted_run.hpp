// SPDX-License-Identifier: Apache-2.0
// Decides whether `mergewise simulate CONFIG` predicts a run, and makes that simulation from the
// request that `mergewise run` makes of the same command line.
#pragma once

#include "bench/cli/options/job_flags.hpp"
#include "bench/cli/run/run_arguments.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

struct SimulatedJobs {
  SimulateConfig config;
  std::vector<StrategyCommand> commands;
  /// Where flags such as --gpu could be meant for a training: a sentence that names the run's
  /// network, and the flags that give that training. Otherwise it is "".
  std::string introduction{};
};

/// Returns whether --link, --device or --host was given, which only a run can have.
[[nodiscard]] bool has_flags_of_run_only(const RunArguments& arguments);

/// `shared` has the flags that `simulate` declares as `run` does, and `flags` the others.
/// Returns nothing if the config is a simulation's own, or if the flags describe a training: those
/// that `run` lacks do so, and so does hardware on which it refuses the job. Prints notes, and
/// throws InputError for another refusal.
[[nodiscard]] std::optional<SimulatedJobs> predicted_run(const RunArguments& shared,
                                                         const JobFlags& flags);

}  // namespace mergewise
