// SPDX-License-Identifier: Apache-2.0
// Decides what the user runs today. The fit, the candidates, the advice and its code all read this.
#pragma once

#include "bench/analysis/advice/setting.hpp"
#include "bench/analysis/simulation/scenario.hpp"

namespace mergewise {

struct Job {
  /// The model with its input size, arithmetic and accumulation, and the hardware. It is
  /// uncompressed.
  Scenario scenario;
  Training training;
  Setting present;
  MeasuredSteps measured{};  ///< empty unless the user's times are those of this very job
};

/// Describes the framework and its buckets. Throws InputError if it cannot have those buckets.
[[nodiscard]] Training training_of(const Simulation& simulation, const Scenario& scenario);

/// The present setting is FSDP if the user says so, or if DDP does not fit. The rates of the links
/// have no part in that. Throws like training_of().
[[nodiscard]] Job resolve_job(const Simulation& simulation, Scenario scenario);

/// Predicts a step of any setting. Only for DDP does the timeline have spans.
[[nodiscard]] Timeline step_of(Scenario scenario, const Setting& setting);

[[nodiscard]] nlohmann::json to_json(const Job& job);

}  // namespace mergewise
