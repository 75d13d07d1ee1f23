// SPDX-License-Identifier: Apache-2.0
// Connects the advice to the commands that measure.
#pragma once

#include "bench/measure/run/advisor.hpp"
#include "bench/settings/framework.hpp"

namespace mergewise {

/// Nobody trains the job of a built-in config, so its screen has no advice.
enum class JobOwner { kUser, kMergewise };

[[nodiscard]] Advisor run_advisor(const AdviceRequest& request, JobOwner owner);

/// Returns whose job a stored result with this name has measured.
[[nodiscard]] JobOwner owner_of_stored(const std::string& name);

/// Returns the advice for the screen, if the user has named a framework or measured a job of their
/// own.
[[nodiscard]] std::optional<ScreenAdvice> asked_advice(const Result& result, bool names_framework,
                                                       JobOwner owner);

}  // namespace mergewise
