// SPDX-License-Identifier: Apache-2.0
// Gives hints for the commands, flags and config keys that users of other benchmarks and launchers
// would guess.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

struct CommandFlag {
  std::string name;                    ///< without its leading dashes
  std::vector<std::string> choices{};  ///< empty if it takes any value
  bool is_used_up = false;             ///< The user has given it, so they meant another one.
};

/// Returns the end of a message about an unknown flag, such as ", did you mean '--ranks'?" or
/// ": the warm-up is automatic", or "". `typed` has no leading dashes.
[[nodiscard]] std::string flag_hint(std::string_view typed, std::span<const CommandFlag> flags);

/// Does the same for an unknown command beside the valid `commands`.
[[nodiscard]] std::string command_hint(std::string_view typed,
                                       std::span<const std::string> commands);

/// Does the same for an unknown key beside the valid `keys`, but only by its meaning.
[[nodiscard]] std::string key_hint(std::string_view typed, std::span<const std::string> keys);

}  // namespace mergewise
