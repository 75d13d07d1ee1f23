// SPDX-License-Identifier: Apache-2.0
// Plans a run of one case set as the pipeline does, with given costs and without ranks.
#pragma once

#include "bench/measure/run/records.hpp"

#include <utility>
#include <vector>

namespace mergewise {

inline RunConfig config_with(std::vector<ChoiceConfig> strategies, int ranks = 2) {
  RunConfig config;
  config.strategies = std::move(strategies);
  config.ranks = {ranks};
  return config;
}

/// Its members point into each other, so it cannot be copied.
struct OneSet {
  OneSet(const RunConfig& config, const LoadedWorkload& job, const Planners& planners = {})
      : settings{config, {job}}, planned(plan(list_sets(settings).at(0), planners)) {}
  OneSet(const OneSet&) = delete;

  [[nodiscard]] SetRecords records() const { return {settings, planned}; }

  const RunSettings settings;
  PlannedSet planned;

 private:
  [[nodiscard]] PlannedSet plan(const CaseSet& set, const Planners& planners) const {
    return plan_cases(set, costs_of(settings, set, set.job->workload, {}), planners);
  }
};

}  // namespace mergewise
