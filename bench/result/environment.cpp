// SPDX-License-Identifier: Apache-2.0
#include "bench/result/environment.hpp"

#include "bench/core/version.hpp"
#include "bench/result/cgroup.hpp"
#include "bench/result/cpu_info.hpp"
#include "bench/result/git_revision.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/text_file.hpp"

#include <gnu/libc-version.h>
#include <nlohmann/json.hpp>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <string>
#include <string_view>

namespace mergewise {
namespace {

using nlohmann::json;

json build_json() {
  const GitRevision& git = git_revision();
  return {{"version", MERGEWISE_VERSION},
          {"git_revision", text_or_null(git.revision)},
          {"git_dirty", git.revision.empty() ? json(nullptr) : json(git.dirty)},
          {"compiler", MERGEWISE_COMPILER},
          {"build_type", MERGEWISE_BUILD_TYPE},
          {"sanitizers", text_or_null(MERGEWISE_SANITIZERS)}};
}

json host_json() {
  utsname names{};
  if (::uname(&names) != 0) return nullptr;
  return {{"name", names.nodename},
          {"system", names.sysname},
          {"kernel", names.release},
          {"machine", names.machine},
          {"libc", gnu_get_libc_version()}};
}

CgroupLimits own_limits() {
  return read_cgroup_limits(read_text("/proc/self/cgroup").value_or(""), "/sys/fs/cgroup");
}

json cgroup_json() {
  const CgroupLimits limits = own_limits();
  return {{"version", limits.version ? json(*limits.version) : json(nullptr)},
          {"processors", limits.cpus ? json(*limits.cpus) : json(nullptr)},
          {"memory_bytes", limits.memory_bytes ? json(*limits.memory_bytes) : json(nullptr)}};
}

json memory_json() {
  const long pages = ::sysconf(_SC_PHYS_PAGES);
  const long page = ::sysconf(_SC_PAGESIZE);
  const bool known = pages > 0 && page > 0;
  return {{"total_bytes", known ? json(std::int64_t{pages} * page) : json(nullptr)},
          {"page_bytes", page > 0 ? json(page) : json(nullptr)}};
}

json settings_json() {
  json settings = json::object();
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    const std::size_t split = text.find('=');
    if (split == std::string_view::npos || !is_setting(text.substr(0, split))) continue;
    settings[std::string(text.substr(0, split))] = text.substr(split + 1);
  }
  return settings;
}

}  // namespace

bool names_a_secret(std::string_view name) {
  constexpr std::string_view kWords[]{"_KEY_",      "_APIKEY_", "_SECRET_",     "_TOKEN_",
                                      "_PASSWORD_", "_PASSWD_", "_CREDENTIAL_", "_CREDENTIALS_"};
  std::string words = "_";
  for (const unsigned char letter : name) words += static_cast<char>(std::toupper(letter));
  words += '_';
  return std::ranges::any_of(kWords, [&](auto word) { return words.contains(word); });
}

bool is_setting(std::string_view name) {
  constexpr std::array<std::string_view, 8> kPrefixes{"NCCL_", "FI_",  "OFI_NCCL_", "GLOO_",
                                                      "CUDA_", "OMP_", "UCX_",      "OPENBLAS_"};
  if (names_a_secret(name)) return false;
  return name == "SLURM_JOB_ID" || name == "NVIDIA_TF32_OVERRIDE" ||
         std::ranges::any_of(kPrefixes,
                             [&](std::string_view prefix) { return name.starts_with(prefix); });
}

int usable_cpu_count() {
  int allowed = static_cast<int>(cpu_affinity().size());
  if (allowed == 0) allowed = static_cast<int>(::sysconf(_SC_NPROCESSORS_ONLN));
  // A fractional quota is rounded down, since a thread needs a whole CPU to itself.
  const std::optional<double> quota = own_limits().cpus;
  if (quota && *quota < allowed) allowed = static_cast<int>(std::floor(*quota));
  return std::max(allowed, 1);
}

json describe_program() { return {{"mergewise", build_json()}}; }

json capture_environment() {
  return {{"mergewise", build_json()}, {"host", host_json()},     {"processor", describe_cpu()},
          {"memory", memory_json()},   {"cgroup", cgroup_json()}, {"settings", settings_json()}};
}

}  // namespace mergewise
