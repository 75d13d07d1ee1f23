// SPDX-License-Identifier: Apache-2.0
// Puts the headlines of a verdict into sentences. Every strategy has its label, which the tables
// have too.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the decimals that suit times in ms that are as long as `scale`.
[[nodiscard]] inline int ms_digits(Nanoseconds scale) { return scale >= 1e6 ? 1 : 3; }

/// Returns a time in ms without its unit, with those decimals.
[[nodiscard]] std::string step_in_ms(Nanoseconds time, Nanoseconds scale);

/// Returns "Without compression", or a phrase such as "With topk".
[[nodiscard]] std::string compressor_phrase(const std::string& compressor);

/// Returns a sentence, in lower case, on the jobs that machine-bound cases leave open, or "".
[[nodiscard]] std::string open_jobs_text(std::span<const CaseRecord> cases,
                                         const StrategyVerdict& verdict, const Headline& headline);

/// Returns whether those cases leave nothing that the headline could claim.
[[nodiscard]] bool is_left_open(const Headline& headline);

/// Returns for each compressor who is the fastest, by how much and why, and what the compressor
/// does to the step of DDP's default. The lines fit the terminal.
[[nodiscard]] std::string headlines_text(std::span<const CaseRecord> cases,
                                         const StrategyVerdict& verdict);

}  // namespace mergewise
