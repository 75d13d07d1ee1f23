// SPDX-License-Identifier: Apache-2.0
// Lays out the headlines of a verdict as the short list with which `run` and `rank` end.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Lists the fastest strategy, the fastest ones that ask less of a training loop, and what
/// compression adds. The text is "" if nothing was compared.
[[nodiscard]] std::string closing_list(std::span<const CaseRecord> cases,
                                       const StrategyVerdict& verdict);

}  // namespace mergewise
