// SPDX-License-Identifier: Apache-2.0
// Builds the compute side of a workload's replay, which is either simulated compute or real GEMMs.
// It also determines which forward step first uses each tensor.
#pragma once

#include "bench/loaders/load_workloads.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/runtime/replay/replayer.hpp"
#include "kernels/compute/background_load.hpp"
#include "kernels/compute/compute.hpp"
#include "workloads/workload.hpp"

#include <memory>

namespace mergewise {

/// If `timed`, compute is simulated, with one forward step for each tensor in reverse ready order.
/// Otherwise each layer is one step that runs real GEMMs.
[[nodiscard]] std::unique_ptr<Compute> make_compute(Backend& backend, const Workload& workload,
                                                    bool timed);
/// Describes an iteration of make_compute() for the replayer. A tensor is first used by its own
/// layer, as in the performance model.
[[nodiscard]] Iteration make_iteration(const Workload& workload, bool timed, int accumulation);
/// Returns the host that paces the workload's real layers, or null if `compute` asks for none.
[[nodiscard]] std::unique_ptr<EagerHost> make_host(Backend& backend, const Workload& workload,
                                                   const RunConfig::Compute& compute);
/// Replaces the workload's modeled layer times with measured ones.
void use_measured_times(Workload& workload, const Replayer::LayerTimes& times);

/// Returns a model of a few small tensors. Simulated compute cannot be slowed down, so this shows
/// the overhead of a bucket as well as a real model would, in less time.
[[nodiscard]] Workload overhead_probe(DType grad_dtype);

/// Returns the compute beside which collectives are calibrated.
[[nodiscard]] BackgroundLoad load_for(Backend& backend, const Connection& connection);

}  // namespace mergewise
