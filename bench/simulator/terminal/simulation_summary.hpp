// SPDX-License-Identifier: Apache-2.0
// Summarizes a simulation for the terminal.
#pragma once

#include "bench/result/result.hpp"
#include "bench/screen/screen.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Summarizes many cases: how often each strategy is the fastest, how far it is from the fastest,
/// where bucketing is slower than no bucketing, and what was skipped.
[[nodiscard]] std::string simulated_summary(const Result& result);

/// Returns the advice. With `all`, or without advice, the strategies' ranking or summary precedes
/// it. The rankings of clusters take the place of both, or follow them with `all`.
[[nodiscard]] std::string simulation_text(const Result& result, bool all,
                                          const ScreenPaths& paths = {});

}  // namespace mergewise
