// SPDX-License-Identifier: Apache-2.0
// Words the conditions of a measurement, with which its screen begins.
#pragma once

#include "bench/result/result.hpp"
#include "bench/screen/screen.hpp"

namespace mergewise {

/// `first` is the result of the verdict's only or first launch.
[[nodiscard]] Conditions run_conditions(const Result& first, const StrategyVerdict& verdict);

}  // namespace mergewise
