// SPDX-License-Identifier: Apache-2.0
// Names the ranks that were not started for the same work as rank 0. Private to this folder.
#pragma once

#include "bench/control/message.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise::detail {

/// One sentence about the first term in which some of `others` differ from rank 0; nothing when
/// all agree. `others` are in rank order.
[[nodiscard]] std::optional<std::string> disagreement(const Terms& own, const std::string& own_host,
                                                      const std::vector<const Hello*>& others);

}  // namespace mergewise::detail
