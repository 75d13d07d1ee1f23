// SPDX-License-Identifier: Apache-2.0
// Puts the conclusion of a run into sentences, for the terminal and for the result file.
#pragma once

#include "bench/result/result.hpp"

#include <nlohmann/json_fwd.hpp>

#include <span>
#include <string>

namespace mergewise {

/// Returns the result's `conclusion`, which docs/reference/formats.md defines.
[[nodiscard]] nlohmann::json conclusion_json(std::span<const CaseRecord> cases);

/// Returns each compressor's sentences, below its table if the run has several jobs. The text is
/// wrapped, and ends with an empty line unless it is "".
[[nodiscard]] std::string conclusion_text(std::span<const CaseRecord> cases);

}  // namespace mergewise
