// SPDX-License-Identifier: Apache-2.0
// Removes what identifies a host or a user from a message that will be pasted in public.
#pragma once

#include <string>
#include <vector>

namespace mergewise::selftest {

/// Returns the names of this host and this user, the longest first.
[[nodiscard]] std::vector<std::string> private_names();

/// Returns one printable line without these names, directories, IP addresses and GPUs' UUIDs.
[[nodiscard]] std::string anonymous(const std::string& text,
                                    const std::vector<std::string>& names = private_names());

}  // namespace mergewise::selftest
