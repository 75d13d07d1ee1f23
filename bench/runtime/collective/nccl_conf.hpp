// SPDX-License-Identifier: Apache-2.0
// Reads the files from which NCCL takes settings, before NCCL does. It needs no NCCL.
#pragma once

#include <map>
#include <optional>
#include <string>

namespace mergewise {

/// Returns the assignments in the user's file (NCCL_CONF_FILE, or else ~/.nccl.conf) and in
/// /etc/nccl.conf. The first one of a name counts. Missing files have none.
[[nodiscard]] std::map<std::string, std::string> nccl_file_settings();

/// Returns the value that NCCL will use: that of the environment, or else that of its files.
[[nodiscard]] std::optional<std::string> nccl_setting(const std::string& name);

}  // namespace mergewise
