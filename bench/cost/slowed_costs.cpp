// SPDX-License-Identifier: Apache-2.0
#include "bench/cost/slowed_costs.hpp"

#include <algorithm>

namespace mergewise {
namespace {

CostModel plus_line(const CostModel& cost, const LinearCost& line) {
  if (const MeasuredCost* const measured = cost.measured()) {
    MeasuredCost table = *measured;
    // A table is constant below its first point, and everywhere if it has only one.
    const Bytes last = table.points.back().first;
    if (table.points.size() == 1) table.points.emplace_back(2 * last + 1, 0);
    if (table.points.front().first > 1) table.points.emplace(table.points.begin(), 1, 0);
    for (auto& [bytes, time] : table.points) time = cost(bytes) + line.at(bytes);
    return table;
  }
  BestOfCost sum = cost.linear() ? BestOfCost{{*cost.linear()}} : *cost.best_of();
  for (LinearCost& own : sum.lines)
    own = {own.a_ns + line.a_ns, own.b_ns_per_byte + line.b_ns_per_byte};
  return sum;
}

// Returns the bytes of a compressed message for each uncompressed byte.
double compressed_share(const CompressorSpec& spec, DType dtype) {
  constexpr Bytes kSample = Bytes{1} << 24;
  return static_cast<double>(WireFormat(spec, size_of(dtype)).wire_bytes(kSample, 1)) / kSample;
}

// With H hosts of G ranks, a rank sends uncompressed slices within its host, two rounds of shares
// to the other hosts, and its H reduced shares within its host.
LinearCost waits_of_rounds(const Profile& profile, const LinkWaits& waits, double each) {
  const double hosts = profile.ranks.value_or(1) / each;
  const double messages = (2 * (hosts - 1) + (each - 1) * hosts) / (each * hosts);
  const double sent =
      (each - 1) / each + messages * compressed_share(compressor_of(profile), profile.grad_dtype);
  return {(each > 1 ? 4 : 2) * waits.latency_ns, sent * waits.ns_per_byte};
}

}  // namespace

CostModel slowed(const CostModel& cost, Collective collective, int ranks, const LinkWaits& waits) {
  if (ranks < 2) return cost;
  return plus_line(cost, {waits.latency_ns, bus_factor(collective, ranks) * waits.ns_per_byte});
}

void slow_down(Profile& profile, const LinkWaits& waits, int ranks_per_host) {
  const int ranks = profile.ranks.value_or(1);
  const auto slow = [&](std::optional<CollectiveCost>& cost, Collective collective) {
    if (!cost) return;
    for (auto* variant : {&cost->isolated, &cost->back_to_back, &cost->beside_compute}) {
      if (*variant) *variant = slowed(**variant, collective, ranks, waits);
    }
  };
  slow(profile.all_reduce, Collective::kAllReduce);
  slow(profile.all_gather, Collective::kAllGather);
  slow(profile.reduce_scatter, Collective::kReduceScatter);
  slow(profile.all_to_all, Collective::kAllToAll);
  if (const auto own = profile.compressors.find(profile.compressor);
      own != profile.compressors.end() && own->second.rounds) {
    own->second.rounds =
        plus_line(*own->second.rounds, waits_of_rounds(profile, waits, ranks_per_host));
  }
  for (auto& [shards, mesh] : profile.meshes) {
    mesh.all_gather = slowed(mesh.all_gather, Collective::kAllGather, shards, waits);
    mesh.reduce_scatter = slowed(mesh.reduce_scatter, Collective::kReduceScatter, shards, waits);
    mesh.all_reduce = slowed(mesh.all_reduce, Collective::kAllReduce, ranks / shards, waits);
    for (auto& [id, cost] : mesh.quantized) {
      const double share = compressed_share(compressor_spec(id, {}), profile.grad_dtype);
      cost = slowed(cost, Collective::kAllReduce, ranks / shards,
                    {2 * waits.latency_ns, share * waits.ns_per_byte});
    }
  }
}

}  // namespace mergewise
