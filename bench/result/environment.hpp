// SPDX-License-Identifier: Apache-2.0
// Records the software and hardware that a run used. Environment variables are copied from an
// allow-list only, so that no secret ends up in a result.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include <string_view>

namespace mergewise {

/// Returns the version and git revision of the build, the host and kernel, the CPU with its
/// affinity and governor, the memory, and the cgroup limits. It includes the variables NCCL_*,
/// FI_*, OFI_NCCL_*, GLOO_*, CUDA_*, OMP_*, UCX_*, OPENBLAS_*, NVIDIA_TF32_OVERRIDE and
/// SLURM_JOB_ID. Unknown values are null.
[[nodiscard]] nlohmann::json capture_environment();
/// Whether the name has a word such as KEY or TOKEN between its underscores. Other programs use our
/// prefixes too, as in FI_API_KEY. NCCL_IB_PKEY has no such word.
[[nodiscard]] bool names_a_secret(std::string_view name);
/// Whether results record this variable. They record no secret.
[[nodiscard]] bool is_setting(std::string_view name);
/// Returns only the part that describes the build, for results that do not depend on the machine.
[[nodiscard]] nlohmann::json describe_program();
/// Returns how many CPUs the affinity mask and the cgroup quota allow this process, at least 1.
[[nodiscard]] int usable_cpu_count();

}  // namespace mergewise
