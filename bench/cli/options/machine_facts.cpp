// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/machine_facts.hpp"

#include "bench/cli/options/rank_options.hpp"
#include "bench/core/error.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/runtime/backend/gpu_probe.hpp"
#include "bench/runtime/nvtx/nvtx.hpp"
#include "bench/runtime/nvtx/ranges.hpp"

namespace mergewise {
namespace {

std::optional<GpuFacts> gpus_if_any(const RunRequest& request, bool is_dry_run) {
  // A dry run must also work where the driver hangs or crashes.
  if (is_dry_run && count_usable_gpus() == 0) return std::nullopt;
  try {
    return gpu_facts(request.nccl_sweep);
  } catch (const UnsupportedError&) {
    return std::nullopt;
  }
}

}  // namespace

MachineFacts machine_facts(const RunRequest& request, const RankIdentity& identity,
                           bool is_dry_run) {
  MachineFacts machine{.is_under_profiler = nvtx::built_in() && is_under_nsight_systems()};
  if (!is_alone(identity)) machine.launched_ranks = identity.size;
  if (is_gpu(device_of(request))) machine.gpus = gpus_if_any(request, is_dry_run);
  return machine;
}

}  // namespace mergewise
