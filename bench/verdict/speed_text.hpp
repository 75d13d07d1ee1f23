// SPDX-License-Identifier: Apache-2.0
// Words the speed of the machine to which the steps of a verdict are corrected.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <string>

namespace mergewise {

/// Returns a sentence, or "" if the correction moved no step, change or efficiency by over 1 %.
[[nodiscard]] std::string correction_text(const StepEvidence& evidence);

}  // namespace mergewise
