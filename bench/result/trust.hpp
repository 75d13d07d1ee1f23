// SPDX-License-Identifier: Apache-2.0
// Decides how far the times of a case can be trusted. The result file, the terminal and `recommend`
// all present this decision.
#pragma once

#include "bench/result/result.hpp"

#include <nlohmann/json_fwd.hpp>

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Returns whether the case has times that may be shown.
[[nodiscard]] bool is_timed(const CaseRecord& record);

/// Returns the flags for which the case's times are not trusted. A case without times has none.
[[nodiscard]] Flags distrust_causes(const CaseRecord& record);

/// Returns a sentence that names the causes of distrust and a fix, or "" if there is no cause.
/// Oversubscribed cores alone are no cause: if they distort the times, another flag shows it.
/// `times` names them in the sentence.
[[nodiscard]] std::string distrust_text(std::span<const CaseRecord> cases,
                                        const std::string& times = "these times");
/// Does the same for all cases of a verdict, and names the distrusted ones if there are others.
[[nodiscard]] std::string distrust_text(std::span<const CaseRecord> cases,
                                        const StrategyVerdict& verdict);

/// Returns {level, causes} of a timed case.
[[nodiscard]] nlohmann::json trust_json(const CaseRecord& record);
/// Returns {level, causes, text} of all timed cases together, and a `remedy` if there is a cause.
[[nodiscard]] nlohmann::json trust_json(std::span<const CaseRecord> cases,
                                        const StrategyVerdict& verdict);

}  // namespace mergewise
