// SPDX-License-Identifier: Apache-2.0
#include "bench/core/launcher_variables.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <string_view>

namespace mergewise {
namespace {

bool is_launcher_variable(std::string_view name) {
  constexpr std::string_view kNames[]{
      "RANK",         "WORLD_SIZE",       "LOCAL_RANK",   "LOCAL_WORLD_SIZE",
      "GROUP_RANK",   "GROUP_WORLD_SIZE", "ROLE_RANK",    "ROLE_WORLD_SIZE",
      "MASTER_ADDR",  "MASTER_PORT",      "HOROVOD_RANK", "HOROVOD_SIZE",
      "NCCL_COMM_ID", "MERGEWISE_JOB"};
  constexpr std::string_view kPrefixes[]{"MERGEWISE_LOCAL_",
                                         "TORCHELASTIC_",
                                         "PET_",
                                         "SLURM_",
                                         "OMPI_",
                                         "PMI_",
                                         "PMIX_",
                                         "MPI_LOCAL",
                                         "MV2_",
                                         "PALS_",
                                         "ALPS_",
                                         "HOROVOD_LOCAL_",
                                         "HOROVOD_CROSS_"};
  return std::ranges::contains(kNames, name) ||
         std::ranges::any_of(kPrefixes, [&](auto prefix) { return name.starts_with(prefix); });
}

}  // namespace

std::vector<std::string> launcher_variables() {
  std::vector<std::string> names;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view name(*entry, std::strcspn(*entry, "="));
    if (is_launcher_variable(name)) names.emplace_back(name);
  }
  return names;
}

}  // namespace mergewise
