// SPDX-License-Identifier: Apache-2.0
// Connects the advice to the commands that measure.
#pragma once

#include "bench/measure/run/advisor.hpp"
#include "bench/settings/framework.hpp"

namespace mergewise {

[[nodiscard]] Advisor run_advisor(const AdviceRequest& request);

}  // namespace mergewise
