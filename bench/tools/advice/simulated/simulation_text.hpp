// SPDX-License-Identifier: Apache-2.0
// Chooses what the terminal shows of a simulation: its advice, its ranking, or both.
#pragma once

#include "bench/result/result.hpp"
#include "bench/screen/screen.hpp"

#include <string>

namespace mergewise {

/// Returns the advice. With `all`, or without advice, the strategies' ranking or summary precedes
/// it. The rankings of clusters take the place of both, or follow them with `all`. So does
/// the table of a run on several models, which `all` leaves out.
[[nodiscard]] std::string simulation_text(const Result& result, bool all,
                                          const ScreenPaths& paths = {});

}  // namespace mergewise
