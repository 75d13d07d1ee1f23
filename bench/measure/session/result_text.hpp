// SPDX-License-Identifier: Apache-2.0
// Formats a finished run for the terminal. `run` and `report` both print this.
#pragma once

#include "bench/result/result.hpp"

#include <string>

namespace mergewise {

/// `advice` and `costs` are whole lines. The latter say where the plans' costs came from.
[[nodiscard]] std::string result_text(const Result& result, const std::string& advice,
                                      const std::string& costs);

}  // namespace mergewise
