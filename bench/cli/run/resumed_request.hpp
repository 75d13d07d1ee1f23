// SPDX-License-Identifier: Apache-2.0
// Lets `--resume` finish a run that a release with other defaults began.
#pragma once

#include "bench/config/run_request.hpp"

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

/// Names those keys that the request leaves open and for which `result` has an earlier release's
/// default. Returns a note on them. A missing or damaged result changes nothing.
[[nodiscard]] std::vector<std::string> keep_earlier_defaults(RunRequest& request,
                                                             const std::filesystem::path& result);

}  // namespace mergewise
