// SPDX-License-Identifier: Apache-2.0
// Holds what a run measures, after its flags and its config have been resolved.
#pragma once

#include "bench/core/device_kind.hpp"
#include "bench/distributed/control/placement.hpp"
#include "bench/loaders/load_workloads.hpp"
#include "bench/plan/min_latency.hpp"

#include <vector>

namespace mergewise {

/// It is the same on all ranks. Give only the first three members, from which the others follow.
struct RunSettings {
  const RunConfig config;
  const std::vector<LoadedWorkload> workloads{};
  const std::vector<NamedNetwork> networks{};  ///< those that the config names
  const std::vector<JobShape> shapes = job_shapes(config, networks);
  const DeviceKind device = config.device;
  const bool real_compute = config.compute.mode == ComputeMode::kGemm;
  const bool copies_buckets = config.buffers == BufferMode::kCopy;

  [[nodiscard]] bool on_gpus() const { return device == DeviceKind::kCuda; }
  /// Named networks have known costs, so no collective is calibrated.
  [[nodiscard]] bool names_networks() const { return config.networks.has_value(); }
  [[nodiscard]] bool link_follows_batch() const {
    return on_gpus() && real_compute && config.link && config.link->follows_batch;
  }
  /// A user's costs need not be those of the link, so they correct nothing.
  [[nodiscard]] bool corrects_speed(const LoadedWorkload& job) const {
    const bool has_given_costs = job.costs.all_reduce && job.stored.empty();
    return config.corrects_speed(job.ratio && changes_link_rate(*job.ratio)) && !has_given_costs;
  }
};

}  // namespace mergewise
