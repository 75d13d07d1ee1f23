// SPDX-License-Identifier: Apache-2.0
// Implements `mergewise run --dry-run`. It works out what a config would measure and what that
// needs, without ranks, devices or files.
#pragma once

#include "bench/measure/run/run_settings.hpp"

#include <string>

namespace mergewise {

struct DryRunReport {
  std::string text;
  std::string error;  ///< why a run would measure nothing, or ""
};

/// Reports the cases, the memory of a rank, the longest time of `launches` runs, and what fits the
/// budget. `format` is "table" or "json". Throws the error that a run would meet when it plans a
/// strategy.
[[nodiscard]] DryRunReport dry_run(const RunSettings& settings, int launches,
                                   const std::string& format);

}  // namespace mergewise
