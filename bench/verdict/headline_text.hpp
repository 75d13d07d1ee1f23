// SPDX-License-Identifier: Apache-2.0
// Puts the headlines of a verdict into sentences. Every strategy has its label, which the tables
// have too.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Returns a time in ms without its unit, with the decimals that suit times as long as `scale`.
[[nodiscard]] std::string step_in_ms(Nanoseconds time, Nanoseconds scale);

/// Returns "Without compression", or a phrase such as "With topk".
[[nodiscard]] std::string compressor_phrase(const std::string& compressor);

/// Returns for each compressor who is the fastest, by how much and why, and what the compressor
/// does to the step of DDP's default. The lines fit the terminal.
[[nodiscard]] std::string headlines_text(std::span<const CaseRecord> cases,
                                         const StrategyVerdict& verdict);

}  // namespace mergewise
