// SPDX-License-Identifier: Apache-2.0
// Loads a result as the input of another run, which measures the same plans.
#pragma once

#include "bench/loaders/load_workloads.hpp"

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

struct StoredRun {
  RunConfig config;                       ///< The files that it names need not exist.
  std::vector<LoadedWorkload> workloads;  ///< with their stored sets, and no strategy to plan
  std::vector<NamedNetwork> networks;     ///< with the costs of the stored profiles
  int ranks = 1;                          ///< how many were started
  std::vector<int> ranks_per_host;        ///< empty if the result does not record it
  std::string started;                    ///< of the run that made the plans
  std::vector<std::string> notes;
  /// For each of the config's workloads, the digest of the file that was measured, or "".
  std::vector<std::string> file_digests;
  std::string link_costs;  ///< the digest of its named networks, or ""
};

/// Only real GEMMs need the model, whose file is looked for at its stored path and beside the
/// result. Throws InputError for a simulation, a damaged result, a config that names something
/// without a case, and a model that is missing or has other tensors.
[[nodiscard]] StoredRun load_stored_run(const std::filesystem::path& file);

}  // namespace mergewise
