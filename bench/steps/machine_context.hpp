// SPDX-License-Identifier: Apache-2.0
// Describes what the steps ran on, for the context of Google Benchmark's output.
#pragma once

#include "bench/measure/run/testbed.hpp"

#include <map>
#include <string>

namespace mergewise {

/// Returns the keys "mergewise_*" with their texts. The ranks must be connected. `mergewise
/// compare` pairs two files only if their device, compute, link and hosts are equal, so a change of
/// those words ends users' histories.
[[nodiscard]] std::map<std::string, std::string> machine_context(Testbed& testbed);

}  // namespace mergewise
