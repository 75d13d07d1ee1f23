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

/// Returns who is the fastest, by how much and why, or "" if only one strategy was timed.
[[nodiscard]] std::string winner_sentences(std::span<const CaseRecord> cases,
                                           const StrategyVerdict& verdict,
                                           const Headline& headline);

/// Returns what this compressor does to the step of DDP's default, or "" if that is not known.
[[nodiscard]] std::string compression_sentence(std::span<const CaseRecord> cases,
                                               const StrategyVerdict& verdict,
                                               const std::string& compressor);

/// Returns these sentences for all compressors, as lines that fit the terminal.
[[nodiscard]] std::string headlines_text(std::span<const CaseRecord> cases,
                                         const StrategyVerdict& verdict);

}  // namespace mergewise
