// SPDX-License-Identifier: Apache-2.0
// Lists the scenarios of a simulation, in the order of its result.
#pragma once

#include "bench/tools/simulator/scenario.hpp"

#include <map>
#include <tuple>
#include <vector>

namespace mergewise {

/// Identifies one workload on one cluster with one number of ranks.
using JobInputs = std::tuple<const SimulatedWorkload*, const SimulatedNetwork*, int>;

/// What is planned for one workload under one compressor.
struct CompressorCases {
  ChoiceConfig compressor;
  std::vector<ChoiceConfig> strategies;
};

/// Owns what its scenarios point to, except for the simulation, which must outlive it.
class ScenarioList {
 public:
  explicit ScenarioList(const Simulation& simulation);
  ScenarioList(const ScenarioList&) = delete;
  ScenarioList& operator=(const ScenarioList&) = delete;

  [[nodiscard]] const std::vector<Scenario>& scenarios() const { return scenarios_; }

 private:
  void scale_to_ratios(const RatioRule& rule);

  std::vector<std::vector<CompressorCases>> cases_;  // of each workload
  std::map<std::pair<JobInputs, const ChoiceConfig*>, SimulatedWorkload> scaled_;
  std::vector<Scenario> scenarios_;
};

}  // namespace mergewise
