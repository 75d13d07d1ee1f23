// SPDX-License-Identifier: Apache-2.0
// Decides every value of a run's config that its request leaves open. Nothing here reads a file, a
// variable or a device, so flags, files, dry runs and repetitions cannot get different defaults.
#pragma once

#include "bench/config/run_request.hpp"

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

inline constexpr const char* kLaterNcclRemedy =
    "leave it out, or install a later NCCL (docs/install.md)";

struct GpuFacts {
  int count = 0;  ///< the usable GPUs of this host
  /// The number of the first GPU without bf16. The ranks of a host take its GPUs in order.
  std::optional<int> first_without_bf16{};
  /// The settings of `nccl_sweep` that this host's NCCL is too old for, each with the reason.
  std::vector<std::pair<RunConfig::Nccl, std::string>> unsupported_settings{};
};

struct MachineFacts {
  std::optional<int> launched_ranks{};  ///< empty if this process is to start the ranks itself
  /// Without it, as on a login node, GPUs are assumed to be recent, and as many as the job needs.
  std::optional<GpuFacts> gpus{};
  bool is_under_profiler = false;  ///< A profiler would record this process's NVTX ranges.
};

/// What the workloads' own files add to a config.
struct WorkloadFacts {
  DType grad_dtype = DType::kFloat32;
  /// Those of all workloads, with the options that profiles give them. Empty keeps the request's.
  std::vector<ChoiceConfig> compressors{};
};

struct ResolvedConfig {
  const RunConfig config;
  const std::vector<std::string> notes;  ///< on what was assumed or left out
};

/// Throws InputError if the request contradicts its device or needs more GPUs than there are, and
/// UnsupportedError if NCCL has no setting of `nccl_sweep`. It does not check whether the device
/// supports the other settings.
[[nodiscard]] ResolvedConfig resolve_config(const RunRequest& request, const MachineFacts& machine,
                                            const WorkloadFacts& workloads = {});

/// These return what the config will have on any machine. Workloads are loaded with them.
[[nodiscard]] DeviceKind device_of(const RunRequest& request);
[[nodiscard]] ComputeMode compute_mode_of(const RunRequest& request);
[[nodiscard]] std::string accelerator_of(const RunRequest& request);

/// Returns whether a single GPU stands for the ranks of `link.ranks`, however many GPUs there are.
[[nodiscard]] bool is_for_one_gpu(const RunRequest& request);

/// Returns the request's `compute_on_gpus` if that applies, and else its `compute`.
[[nodiscard]] const ComputeRequest& requested_compute(const RunRequest& request);

/// Applies `link.only_on_one_host`. The hosts are known only once the ranks have met.
[[nodiscard]] RunConfig on_several_hosts(RunConfig config);

}  // namespace mergewise
