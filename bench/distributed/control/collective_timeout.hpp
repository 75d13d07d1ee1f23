// SPDX-License-Identifier: Apache-2.0
// Defines the words by which a rank reports that a collective timed out. The rank cannot know why.
// The coordinator recognizes the words, and adds whether all ranks are alive.
#pragma once

#include <string_view>

namespace mergewise {

/// The timeout follows these words.
inline constexpr std::string_view kCollectiveTimedOut = "it has not ended within";

}  // namespace mergewise
