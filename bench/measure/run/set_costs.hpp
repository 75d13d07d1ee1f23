// SPDX-License-Identifier: Apache-2.0
// Assembles the profile that a set is planned with, from costs that are known already.
#pragma once

#include "bench/cost/cluster.hpp"
#include "bench/measure/run/case_set.hpp"

#include <map>

namespace mergewise {

/// The profile of a set, and where its times came from.
struct SetCosts {
  Profile profile;
  std::string times{};  ///< this and the next are as in CaseRecord
  std::string times_from{};
  std::vector<Calibration> calibrations{};  ///< none if the job has its own costs
  std::optional<GpuCompute> compute{};      ///< how GPUs ran the layers when they were timed
  bool too_large_to_train = false;
};

/// `layers` has the job's layer times. The job's own costs, those of its modeled network and those
/// of a repeated result take the place of `collectives` and of `compressors`, which is by label.
[[nodiscard]] SetCosts costs_of(const RunSettings& settings, const CaseSet& set,
                                const Workload& layers, const CollectiveCosts& collectives,
                                const std::map<std::string, CompressorCost>& compressors = {});

/// Adds the waits of the set's slowed link, if it has one. A repeated result's costs have them.
void add_waits(Profile& profile, const CaseSet& set, int ranks_per_host = 1);

}  // namespace mergewise
