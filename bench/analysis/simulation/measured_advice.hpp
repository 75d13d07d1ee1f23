// SPDX-License-Identifier: Apache-2.0
// Holds an advice to the user's measured times, which are facts where the model only assumes.
#pragma once

#include "bench/analysis/advice/advice.hpp"
#include "bench/analysis/simulation/job.hpp"

namespace mergewise {

/// Returns a sentence with the measured and the expected time, or "" if the fit is plausible.
[[nodiscard]] std::string implausible_text(const StepFit& fit);

/// Puts the fitted rate first. The advice becomes undecided, and lists the likely causes, if the
/// times are implausible or if the job runs in less memory than we estimate.
void respect_measurements(const Simulation& simulation, const Job& job, SettingAdvice& advice);

}  // namespace mergewise
