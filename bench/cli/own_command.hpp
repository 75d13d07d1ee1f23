// SPDX-License-Identifier: Apache-2.0
// Offers the user's own command line again, with one flag changed.
#pragma once

#include <string>

namespace mergewise {

/// Returns this process's command line with `value` in place of the flag's values, quoted for a
/// shell. It lacks --resume, with which the run would keep its finished cases.
[[nodiscard]] std::string own_command_with(const std::string& flag, const std::string& value);

}  // namespace mergewise
