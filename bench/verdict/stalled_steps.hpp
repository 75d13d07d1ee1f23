// SPDX-License-Identifier: Apache-2.0
// Finds the cases with a minority of very long steps, which their medians do not show.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <optional>

namespace mergewise {

/// Returns the share by which the case's mean step exceeds its median, if its steps stall.
[[nodiscard]] std::optional<double> stalling_of(const StepEvidence& evidence, std::size_t index);

}  // namespace mergewise
