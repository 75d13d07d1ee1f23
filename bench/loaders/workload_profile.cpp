// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/workload_profile.hpp"

#include <algorithm>

namespace mergewise {

Profile times_of(const Workload& workload) {
  Profile profile;
  profile.name = workload.name;
  profile.forward_ns = workload.forward_ns;
  profile.grad_dtype = workload.grad_dtype;
  profile.measured_on_cpu = workload.measured_on_cpu;
  profile.find_unused_parameters = workload.find_unused_parameters;
  profile.segments = workload.segments;
  // Frozen weights have the type of the arithmetic.
  if (!workload.segments.empty()) profile.param_dtype = workload.compute_dtype;
  profile.includes_slowdown = workload.includes_slowdown;
  for (const WorkloadTensor& tensor : workload.tensors) {
    profile.tensors.push_back({tensor.name, tensor.bytes, tensor.backward_ns, tensor.forward_ns,
                               tensor.layer, tensor.shape, tensor.registered});
    profile.tensors.back().recomputed = tensor.recomputed;
    profile.tensors.back().unused = tensor.unused;
  }
  return profile;
}

Profile make_profile(const Workload& workload, int ranks, const CollectiveCosts& costs) {
  Profile profile = times_of(workload);
  set_costs(profile, ranks, costs);
  const bool sends = std::ranges::any_of(
      profile.tensors, [](const ProfileTensor& tensor) { return tensor.bytes > 0; });
  if (ranks > 1 && sends) return profile;
  CollectiveCost free;
  free.isolated = CostModel();
  for (auto* cost :
       {&profile.all_reduce, &profile.all_gather, &profile.reduce_scatter, &profile.all_to_all}) {
    if (!*cost) *cost = free;
  }
  return profile;
}

RunConfig::Link with_waits(RunConfig::Link link, const LinkWaits& waits) {
  link.a_us += waits.latency_ns / 1e3;
  link.gbps /= 1 + waits.ns_per_byte * link.gbps / 8;
  return link;
}

CollectiveCosts nominal_costs(const RunConfig::Link& link, int ranks) {
  const auto cost = [&](Collective collective) {
    return CollectiveCost{
        LinearCost{link.a_us * 1e3, bus_factor(collective, ranks) * 8 / link.gbps}, {}, {}};
  };
  return {cost(Collective::kAllReduce), cost(Collective::kAllGather),
          cost(Collective::kReduceScatter), cost(Collective::kAllToAll)};
}

}  // namespace mergewise
