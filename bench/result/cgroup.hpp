// SPDX-License-Identifier: Apache-2.0
// Reads the CPU and memory limits of this process's control group, for cgroup versions 1 and 2.
#pragma once

#include "bench/core/units.hpp"

#include <filesystem>
#include <optional>
#include <string>

namespace mergewise {

/// What a control group allows; empty where there is no limit or none is known.
struct CgroupLimits {
  std::optional<int> version;
  std::optional<double> cpus;  ///< quota / period
  std::optional<Bytes> memory_bytes;
};

/// `membership` is the text of /proc/self/cgroup, and `mount` is usually /sys/fs/cgroup. The limits
/// of enclosing groups apply too, so the lowest one is returned. Missing files are not an error.
[[nodiscard]] CgroupLimits read_cgroup_limits(const std::string& membership,
                                              const std::filesystem::path& mount);

}  // namespace mergewise
