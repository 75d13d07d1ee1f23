// SPDX-License-Identifier: Apache-2.0
// Names the values that the description of a job leaves open, and that can reverse the answer.
#pragma once

#include "bench/tools/simulator/job.hpp"

#include <string>

namespace mergewise {

/// Returns sentences such as "Assumed: --batch 64, --gpu v100.". The job must have a network.
[[nodiscard]] std::string assumptions_of(const Job& job, const StepFit& fit);

/// Returns those assumptions in parts that a ranking can merge over its jobs. It leaves out the
/// number of parameters.
[[nodiscard]] Assumptions open_assumptions(const Job& job, const Simulation& simulation);

/// Returns a case of the job as its title names it. That leaves out a fitted rate, which is a
/// finding.
[[nodiscard]] CaseRecord as_described(CaseRecord record, const Job& job, const StepFit& fit);

/// Returns a sentence that names the present setting, and says why if it is assumed.
[[nodiscard]] std::string present_setting_text(const Job& job);

/// Returns the reasons to distrust an answer for this workload as sentences, or "".
[[nodiscard]] std::string doubt_of(const Simulation& simulation, const SimulatedWorkload& workload);

}  // namespace mergewise
