// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/job_network.hpp"

#include "bench/loaders/workload_profile.hpp"

#include <algorithm>

namespace mergewise {
namespace {

HeldCosts held_costs(const NamedNetwork& network, int ranks) {
  HeldCosts held{.name = network.name,
                 .costs = network.costs.at(ranks),
                 .link = {.gbps = network.name.gbps},
                 .one_node = ranks <= network.gpus_per_node,
                 .measured = network.measured};
  if (!held.costs.all_reduce) return held;
  const CostModel& time = held.costs.all_reduce->planning();
  held.link.a_us = time(1) / 1e3;
  if (held.link.gbps > 0 && !held.one_node) return held;
  constexpr Bytes kLarge = Bytes{1} << 28;
  held.link.gbps =
      8 * bus_factor(Collective::kAllReduce, ranks) * kLarge / std::max(time(kLarge), 1.0);
  return held;
}

}  // namespace

std::vector<JobShape> job_shapes(const RunConfig& config, std::span<const NamedNetwork> networks) {
  std::vector<JobShape> shapes;
  for (const int ranks : config.ranks) {
    JobShape shape{.ranks = ranks, .running_ranks = config.running_ranks(ranks)};
    if (config.link)
      shape.held = {.costs = nominal_costs(*config.link, ranks), .link = *config.link};
    if (!config.networks || ranks == 1) shapes.push_back(shape);
    for (const NamedNetwork& network : networks) {
      if (!network.costs.contains(ranks)) continue;
      shape.held = held_costs(network, ranks);
      shapes.push_back(shape);
    }
  }
  return shapes;
}

}  // namespace mergewise
