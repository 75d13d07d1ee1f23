// SPDX-License-Identifier: Apache-2.0
// Formats the table of strategies by models.
#pragma once

#include "bench/verdict/conclusion.hpp"

#include <span>
#include <string>

namespace mergewise {

/// Returns the case's model, with its batch and ranks where those tell the jobs apart.
[[nodiscard]] std::string job_name(std::span<const CaseRecord> cases, const CaseRecord& record);

/// Returns "Without compression", or a phrase such as "With topk".
[[nodiscard]] std::string compressor_phrase(const std::string& compressor);

/// Returns a title and a table, whose cells have the step and the hidden share.
[[nodiscard]] std::string conclusion_table(std::span<const CaseRecord> cases,
                                           const CompressorConclusion& conclusion);

}  // namespace mergewise
