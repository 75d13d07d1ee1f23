// SPDX-License-Identifier: Apache-2.0
// Describes the machine's CPUs and the ones that this process may use.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include <string>
#include <vector>

namespace mergewise {

/// Returns the CPUs in this process's affinity mask in ascending order, or none if the kernel does
/// not report it.
[[nodiscard]] std::vector<int> cpu_affinity();
/// Formats ascending numbers as ranges, such as "0-3,8".
[[nodiscard]] std::string format_ranges(const std::vector<int>& cpus);

/// Returns an object with the keys model, packages, cores, threads, numa_nodes, affinity, allowed,
/// governor, max_frequency_hz and power_limit_w. Unknown values are null.
[[nodiscard]] nlohmann::json describe_cpu();

}  // namespace mergewise
