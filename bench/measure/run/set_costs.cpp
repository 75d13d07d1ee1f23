// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/set_costs.hpp"

#include "bench/cost/slowed_costs.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/workload_profile.hpp"

#include <utility>

namespace mergewise {

SetCosts costs_of(const RunSettings& settings, const CaseSet& set, const Workload& layers,
                  const CollectiveCosts& collectives,
                  const std::map<std::string, CompressorCost>& compressors) {
  const LoadedWorkload& job = *set.job;
  const bool own = job.costs.all_reduce.has_value();
  const bool is_held = set.shape.held && set.ranks() > 1;
  const CollectiveCosts& of_network = is_held ? set.shape.held->costs : collectives;
  Profile profile = make_profile(layers, set.ranks(),
                                 own && !set.shape.has_named_network() ? job.costs : of_network);
  profile.accumulation = settings.config.accumulation;
  profile.pack = job.profile.pack;
  profile.unpack = job.profile.unpack;
  profile.update = job.profile.update;
  // A profile's slowdown is left out, because nothing slows down simulated compute.
  profile.bucket_overhead_ns = job.profile.bucket_overhead_ns;
  const StoredSet* const stored = set.stored();
  if (stored != nullptr) {
    Profile timed_now = std::exchange(profile, stored->profile);
    profile.forward_ns = timed_now.forward_ns;
    profile.tensors = std::move(timed_now.tensors);
  }
  if (const std::string& id = set.compressor.id; id != "none") {
    const auto& known = own ? (stored ? stored->profile : job.profile).compressors : compressors;
    const auto found = known.find(own ? id : label_of(set.compressor));
    set_compressor(profile, id, set.compressor.options);
    profile.compressors[id] =
        set.simulated_cost.value_or(found != known.end() ? found->second : CompressorCost{});
  }
  return {std::move(profile), name_of(layers.times), layers.times_from};
}

void add_waits(Profile& profile, const CaseSet& set, int ranks_per_host) {
  if (set.waits() && !set.stored()) slow_down(profile, *set.waits(), ranks_per_host);
}

}  // namespace mergewise
