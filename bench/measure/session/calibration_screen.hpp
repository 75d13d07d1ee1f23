// SPDX-License-Identifier: Apache-2.0
// Formats what `mergewise calibrate` prints at its end.
#pragma once

#include "bench/measure/session/calibration_session.hpp"

#include <string>

namespace mergewise {

/// Returns the rates, the verdict and the files, for the width of the terminal.
[[nodiscard]] std::string calibration_screen(const CalibrationRequest& request,
                                             const CalibrationRecord& record);

}  // namespace mergewise
