// SPDX-License-Identifier: Apache-2.0
// Names strategies in sentences.
#pragma once

#include <string>
#include <vector>

namespace mergewise {

/// Returns the name in the strategy's paper, such as "MG-WFBP", or else its id in backticks.
[[nodiscard]] std::string strategy_name(const std::string& id);

/// Names up to three of these strategies, the papers' first, as in "MG-WFBP and `optimal`".
[[nodiscard]] std::string strategy_names(std::vector<std::string> ids);

}  // namespace mergewise
