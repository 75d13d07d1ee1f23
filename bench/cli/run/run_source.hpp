// SPDX-License-Identifier: Apache-2.0
// Makes the config of `mergewise run` from its file, result or model, and from the flags that
// override its keys.
#pragma once

#include "bench/cli/run/run_arguments.hpp"
#include "bench/measure/repeat/stored_run.hpp"

namespace mergewise {

/// A config, with the settings that its file did not name and that the run may therefore choose.
struct RunSource {
  RunConfig config;
  std::vector<std::string> notes{};
  ExplicitSettings named{};
  bool takes_all_ranks = true;
  bool names_compute = true;
  bool names_precision = true;
  std::optional<StoredRun> stored{};
  JobOwner owner = JobOwner::kUser;
  bool names_nvtx = false;
  /// The file leaves `ranks` out, and no single GPU emulates them. It then takes a launcher's.
  bool lacks_ranks = false;
};

/// Applies all flags but those for the device and a single number of ranks. Throws InputError.
[[nodiscard]] RunSource source_of(const RunArguments& arguments);

}  // namespace mergewise
