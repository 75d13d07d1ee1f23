// SPDX-License-Identifier: Apache-2.0
// Version 1 has a hierarchy per controller (lines "4:memory:/path"), version 2 one for all
// ("0::/path"); a system may mix them, then the controllers that have a line of their own count.
#include "bench/result/cgroup.hpp"

#include "bench/result/text_file.hpp"

#include <algorithm>
#include <functional>
#include <sstream>

namespace mergewise {
namespace {

namespace fs = std::filesystem;

// Version 1 writes "unlimited" as the largest multiple of the page size.
constexpr Bytes kUnlimited = Bytes{1} << 60;

struct Membership {
  fs::path directory;  // below the mount
  fs::path group;      // below the directory
};

// The hierarchy that has this controller; version 2 has no controller's name in its line.
std::optional<Membership> find_membership(const std::string& text, const std::string& controller) {
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t first = line.find(':');
    const std::size_t second = first == std::string::npos ? first : line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string names = line.substr(first + 1, second - first - 1);
    const fs::path group = fs::path(line.substr(second + 1)).relative_path();
    if (controller.empty() ? names.empty() : ("," + names + ",").contains("," + controller + ",")) {
      return Membership{names, group};
    }
  }
  return std::nullopt;
}

// Returns the lowest limit from the group's directory up to the mount point of its hierarchy. In a
// container the group's path may not exist, and the mount point is then the group itself.
std::optional<double> min_limit(
    const fs::path& hierarchy, const fs::path& group,
    const std::function<std::optional<double>(const fs::path&)>& limit_in) {
  std::optional<double> lowest;
  for (fs::path below = group;; below = below.parent_path()) {
    const std::optional<double> limit = limit_in(hierarchy / below);
    if (limit && (!lowest || *limit < *lowest)) lowest = limit;
    if (below.empty()) return lowest;
  }
}

std::optional<double> cpu_quota_v1(const fs::path& directory) {
  const auto quota = read_number(directory / "cpu.cfs_quota_us");
  const auto period = read_number(directory / "cpu.cfs_period_us");
  if (!quota || !period || *quota <= 0 || *period <= 0) return std::nullopt;
  return *quota / *period;
}

std::optional<double> cpu_quota_v2(const fs::path& directory) {
  std::istringstream text(read_line(directory / "cpu.max").value_or(""));
  double quota = 0, period = 0;
  if (!(text >> quota >> period) || quota <= 0 || period <= 0) return std::nullopt;  // also "max"
  return quota / period;
}

std::optional<double> memory_in(const fs::path& file) {
  const auto limit = read_number(file);
  if (!limit || *limit >= static_cast<double>(kUnlimited)) return std::nullopt;
  return limit;
}

}  // namespace

CgroupLimits read_cgroup_limits(const std::string& membership, const fs::path& mount) {
  CgroupLimits limits;
  std::optional<double> memory;
  const auto cpu = find_membership(membership, "cpu");
  const auto unified = find_membership(membership, "");
  if (cpu) {
    limits.version = 1;
    limits.cpus = min_limit(mount / cpu->directory, cpu->group, cpu_quota_v1);
  } else if (unified) {
    limits.version = 2;
    limits.cpus = min_limit(mount, unified->group, cpu_quota_v2);
  }
  if (const auto own = find_membership(membership, "memory")) {
    memory = min_limit(mount / own->directory, own->group, [](const fs::path& directory) {
      return memory_in(directory / "memory.limit_in_bytes");
    });
  } else if (unified) {
    memory = min_limit(mount, unified->group, [](const fs::path& directory) {
      return memory_in(directory / "memory.max");
    });
  }
  if (memory) limits.memory_bytes = static_cast<Bytes>(*memory);
  return limits;
}

}  // namespace mergewise
