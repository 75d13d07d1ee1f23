// SPDX-License-Identifier: Apache-2.0
#include "bench/cost/measured_cluster.hpp"

#include "bench/cost/wire.hpp"

#include <algorithm>
#include <cmath>
#include <set>
#include <tuple>

namespace mergewise {
namespace {

// Beyond this size, a table is extrapolated linearly, like the formulas.
constexpr Bytes kMaxTableBytes = Bytes{1} << 36;
// Below this size, a formula's cost is essentially its latency.
constexpr Bytes kMinTableBytes = 256;

const CostModel& model_in(const CollectiveCosts& costs, Collective collective) {
  if (collective == Collective::kAllReduce) return costs.all_reduce->planning();
  if (collective == Collective::kAllToAll) return costs.all_to_all->planning();
  return (collective == Collective::kAllGather ? costs.all_gather : costs.reduce_scatter)
      ->planning();
}

// Messages of different collectives and rank counts compare by the size of the whole buffer.
double whole_per_byte(Collective collective, int ranks) {
  return static_cast<double>(buffer_factor(collective, ranks));
}

std::optional<Collective> other_half(Collective collective) {
  if (collective == Collective::kAllGather) return Collective::kReduceScatter;
  if (collective == Collective::kReduceScatter) return Collective::kAllGather;
  return std::nullopt;
}

// A measurement inside one node says nothing about the network. The first criterion is therefore
// whether both sides span several nodes. An all-to-all uses other paths than the rings and trees of
// the other collectives, so it is their last resort. The two halves of an all-reduce send the same
// bytes through the same ring, so one is nearly as good as the other.
const Measurement& nearest_measurement(const Cluster& cluster, Collective collective, int ranks) {
  const auto distance = [&](const Measurement& one) {
    return std::tuple((one.ranks > cluster.gpus_per_node) != (ranks > cluster.gpus_per_node),
                      one.collective != collective && one.collective != other_half(collective),
                      one.collective == Collective::kAllToAll,
                      std::max(one.ranks, ranks) / static_cast<double>(std::min(one.ranks, ranks)),
                      one.collective != collective, -one.ranks);
  };
  return *std::ranges::min_element(
      cluster.measurements,
      [&](const Measurement& a, const Measurement& b) { return distance(a) < distance(b); });
}

// Returns the bandwidth bound of the link that the ranks use: a node's network, or else the link
// inside their node. Two members send half as much as many, so scaling their measurement could
// otherwise exceed the link's bandwidth.
Nanoseconds min_ns_per_byte(const Cluster& cluster, Collective collective, int ranks) {
  const bool inside = ranks <= cluster.gpus_per_node && cluster.node;
  const int members = inside ? ranks : ranks / cluster.gpus_per_node;
  const LinkCosts& link = inside ? *cluster.node : cluster.network;
  // In an all-to-all, every GPU of a node sends its own data over the node's network.
  const int senders = collective == Collective::kAllToAll && !inside ? cluster.gpus_per_node : 1;
  return (collective == Collective::kAllReduce ? 2 : senders) * whole_per_byte(collective, ranks) *
         (members - 1) / members * link.beta_ns_per_byte;
}

Bytes whole_bytes(double bytes) { return std::max<Bytes>(1, std::llround(bytes)); }

CollectiveCost scaled_cost(const Cluster& cluster, Collective collective, int ranks,
                           const Formulas& formulas) {
  const Measurement& reference = nearest_measurement(cluster, collective, ranks);
  const auto& points = reference.cost.points;
  const CostModel measured(reference.cost);
  const CostModel own_formula = model_in(formulas(ranks), collective);
  const CostModel its_formula = model_in(formulas(reference.ranks), reference.collective);
  const double its_bytes_per_own =
      whole_per_byte(collective, ranks) / whole_per_byte(reference.collective, reference.ranks);

  std::set<Bytes> sizes;
  for (const auto& point : points) {
    sizes.insert(whole_bytes(static_cast<double>(point.first) / its_bytes_per_own));
  }
  for (Bytes size = *sizes.begin() / 2; size >= kMinTableBytes; size /= 2) sizes.insert(size);
  // Add at least two larger sizes, so that extrapolation follows the formula's slope.
  const Bytes largest = *sizes.rbegin();
  for (Bytes size = 2 * largest; size <= std::max(kMaxTableBytes, 4 * largest); size *= 2) {
    sizes.insert(size);
  }

  const bool is_measured = reference.collective == collective && reference.ranks == ranks;
  const Nanoseconds min_per_byte = min_ns_per_byte(cluster, collective, ranks);
  MeasuredCost table;
  for (const Bytes size : sizes) {
    const Bytes its_size = std::clamp(whole_bytes(static_cast<double>(size) * its_bytes_per_own),
                                      points.front().first, points.back().first);
    const Nanoseconds scaled = measured(its_size) * (own_formula(size) / its_formula(its_size));
    const bool stands = is_measured && size <= largest;
    table.points.emplace_back(
        size, stands ? scaled : std::max(scaled, min_per_byte * static_cast<double>(size)));
  }
  return {CostModel(std::move(table)), std::nullopt, std::nullopt};
}

}  // namespace

CollectiveCosts scaled_costs(const Cluster& cluster, int ranks, const Formulas& formulas) {
  return {scaled_cost(cluster, Collective::kAllReduce, ranks, formulas),
          scaled_cost(cluster, Collective::kAllGather, ranks, formulas),
          scaled_cost(cluster, Collective::kReduceScatter, ranks, formulas),
          scaled_cost(cluster, Collective::kAllToAll, ranks, formulas)};
}

CostModel extrapolated_cost(MeasuredCost points) {
  const Bytes largest = points.points.back().first;
  const Nanoseconds time = CostModel(points)(largest);
  points.points.emplace_back(2 * largest, 2 * time);
  return points;
}

std::optional<MeasuredCost> points_of_other_half(const Cluster& cluster, Collective collective,
                                                 int ranks) {
  const auto half = other_half(collective);
  const Measurement* measured = half ? cluster.measurement(*half, ranks) : nullptr;
  const auto& lines =
      collective == Collective::kAllGather ? cluster.all_gather : cluster.reduce_scatter;
  if (measured == nullptr || lines.contains(ranks)) return std::nullopt;
  const double factor =
      whole_per_byte(measured->collective, ranks) / whole_per_byte(collective, ranks);
  MeasuredCost table;
  for (const auto& [bytes, time] : measured->cost.points) {
    const Bytes size = whole_bytes(factor * static_cast<double>(bytes));
    if (table.points.empty() || size > table.points.back().first)
      table.points.emplace_back(size, time);
  }
  return table;
}

bool is_scaled(const Cluster& cluster, Collective collective, int ranks, Bytes bytes) {
  if (cluster.measurements.empty() || ranks == 1 || bytes <= 0) return false;
  const Measurement* found = cluster.measurement(collective, ranks);
  if (found == nullptr)
    return !cluster.published() || points_of_other_half(cluster, collective, ranks).has_value();
  return bytes < found->cost.points.front().first || bytes > found->cost.points.back().first;
}

}  // namespace mergewise
