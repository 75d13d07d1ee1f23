// SPDX-License-Identifier: Apache-2.0
// Collects the distinct kinds of machine that the ranks run on, and what their GPUs did, for the
// result file.
#pragma once

#include "bench/distributed/control/control_plane.hpp"
#include "bench/result/gpu_records.hpp"
#include "kernels/compute/compute.hpp"

#include <nlohmann/json_fwd.hpp>

namespace mergewise {

/// Returns [{processor, cores, gpu, memory_bytes, link_gbps}] with each kind once, and null for
/// unknown values. `environment` is this rank's environment record. All ranks must call it, and
/// all but rank 0 get an empty array.
[[nodiscard]] nlohmann::json gather_machines(ControlPlane& control,
                                             const nlohmann::json& environment);

/// Returns the record of the rank with the most convolutions as GEMMs. All ranks must call it, and
/// those that take no part pass null.
[[nodiscard]] GpuCompute gather_compute(ControlPlane& control, const Compute* compute,
                                        const std::string& precision);
/// Adds up each case's readings over the ranks. All ranks must call it with as many cases.
[[nodiscard]] std::vector<GpuClocks> gather_clocks(ControlPlane& control,
                                                   const std::vector<GpuClocks>& mine);

}  // namespace mergewise
