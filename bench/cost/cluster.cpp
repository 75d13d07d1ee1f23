// SPDX-License-Identifier: Apache-2.0
// Combines the alpha-beta formulas of a cluster's links into the costs of its collectives.
// The formulas leave out the launch of a collective, which takes a few microseconds on a GPU, and
// contention between nodes or between concurrent collectives. They also leave out in-network
// reduction (SHARP, NVLS), and NCCL's protocol for small messages, which has a lower latency and
// half the bandwidth.
#include "bench/cost/cluster.hpp"

#include "bench/core/error.hpp"
#include "bench/cost/measured_cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

namespace mergewise {
namespace {

constexpr Algorithm kBest[] = {Algorithm::kRing, Algorithm::kTree, Algorithm::kHalvingDoubling};

using Lines = std::vector<LinearCost>;

LinearCost operator+(const LinearCost& first, const LinearCost& other) {
  return {first.a_ns + other.a_ns, first.b_ns_per_byte + other.b_ns_per_byte};
}

bool dominates(const LinearCost& low, const LinearCost& high) {
  return low.a_ns <= high.a_ns && low.b_ns_per_byte <= high.b_ns_per_byte;
}

// Returns the minimum of the lines. Dominated lines are dropped, so that the cost is a single line
// if one algorithm is best for all sizes. Planning is fastest for a single line.
CollectiveCost lower_envelope(const Lines& lines) {
  Lines needed;
  for (const LinearCost& line : lines) {
    const auto beats = [&](const LinearCost& other) { return dominates(other, line); };
    if (std::ranges::any_of(needed, beats)) continue;
    std::erase_if(needed, [&](const LinearCost& other) { return dominates(line, other); });
    needed.push_back(line);
  }
  CollectiveCost cost;
  cost.isolated = CostModel(BestOfCost{needed});
  return cost;
}

Lines all_reduces(const LinkCosts& link, const std::optional<Algorithm>& only, int ranks) {
  if (only) return {all_reduce_line(*only, link, ranks)};
  Lines lines;
  for (const Algorithm algorithm : kBest) lines.push_back(all_reduce_line(algorithm, link, ranks));
  return lines;
}

// NCCL runs all-gather and reduce-scatter with the same algorithms (its tuning.cc). They are rings,
// unless each node has one GPU. Then PAT sends the same bytes in a logarithmic number of steps.
CollectiveCosts costs_of_links(const LinkCosts& link, const std::optional<Algorithm>& only,
                               int ranks, bool between_nodes) {
  const bool logarithmic = between_nodes && only != Algorithm::kRing;
  const LinearCost gather =
      all_gather_line(logarithmic ? Algorithm::kRecursiveDoubling : Algorithm::kRing, link, ranks);
  const LinearCost scatter{gather.a_ns, reduce_scatter_line(link, ranks).b_ns_per_byte};
  return {lower_envelope(all_reduces(link, only, ranks)), lower_envelope({gather}),
          lower_envelope({scatter}), lower_envelope({all_to_all_line(link, ranks)})};
}

// Takes the worse of each parameter, since a ring through both links waits for the slower in every
// step.
LinkCosts slower(const LinkCosts& first, const LinkCosts& other) {
  return {std::max(first.alpha_ns, other.alpha_ns),
          std::max(first.beta_ns_per_byte, other.beta_ns_per_byte),
          std::max(first.gamma_ns_per_byte, other.gamma_ns_per_byte)};
}

// Nothing is summed on the way, so a node's network link carries what each of its GPUs sends to the
// other nodes. The link inside the node works at the same time.
LinearCost all_to_all_across_nodes(const LinkCosts& network, const LinkCosts& inside, int gpus,
                                   int ranks) {
  const double outside = ranks - gpus;
  return {
      outside * network.alpha_ns + (gpus - 1) * inside.alpha_ns,
      std::max(gpus * outside * network.beta_ns_per_byte, (gpus - 1) * inside.beta_ns_per_byte) /
          ranks};
}

// Returns the costs for several multi-GPU nodes. Between nodes, each GPU handles its own shard. All
// of the data therefore crosses the node's network link, but each GPU reduces only its shard.
// An all-reduce is a ring reduce-scatter inside each node, all-reduces between the nodes, and a
// ring all-gather inside each node. A flat ring through all GPUs replaces it where that is faster.
CollectiveCosts hierarchical(const Cluster& cluster, int ranks) {
  const int gpus = cluster.gpus_per_node;
  const int nodes = ranks / gpus;
  const LinkCosts& inside = *cluster.node;
  LinkCosts between = cluster.network;
  between.gamma_ns_per_byte /= gpus;

  Lines reduces = all_reduces(between, cluster.algorithm, nodes);
  // Each GPU contributes the part of the data that it holds.
  const double part = 1.0 / gpus;
  LinearCost last = all_gather_line(Algorithm::kRing, inside, gpus);
  last.b_ns_per_byte *= part;
  const LinearCost first = reduce_scatter_line(inside, gpus);
  for (LinearCost& line : reduces) line = first + line + last;

  const LinkCosts ring = slower(cluster.network, inside);
  if (cluster.is_flat_ring) reduces.clear();
  if (!cluster.algorithm || *cluster.algorithm == Algorithm::kRing) {
    reduces.push_back(all_reduce_line(Algorithm::kRing, ring, ranks));
  }
  // Without CollNet or NVLS, NCCL has only the flat ring for the two halves of an all-reduce.
  return {lower_envelope(reduces), lower_envelope({all_gather_line(Algorithm::kRing, ring, ranks)}),
          lower_envelope({reduce_scatter_line(ring, ranks)}),
          lower_envelope({all_to_all_across_nodes(cluster.network, inside, gpus, ranks)})};
}

std::string ranks_of(const Cluster& cluster, Collective collective,
                     const std::map<int, LinearCost>& lines) {
  std::set<int> all;
  for (const auto& [ranks, line] : lines) all.insert(ranks);
  for (const Measurement& measurement : cluster.measurements) {
    if (measurement.collective == collective) all.insert(measurement.ranks);
  }
  std::string text;
  for (const int ranks : all) text += fmt::format("{}{}", text.empty() ? "" : ", ", ranks);
  return text.empty() ? "none" : text;
}

// A line applies only to its own number of ranks. Lines from a paper's code are used as published,
// even if they exceed the link's rate.
CollectiveCosts published(const Cluster& cluster, int ranks) {
  const auto find = [&](Collective collective,
                        const std::map<int, LinearCost>& lines) -> std::optional<CollectiveCost> {
    if (const Measurement* measured = cluster.measurement(collective, ranks)) {
      return CollectiveCost{extrapolated_cost(measured->cost), std::nullopt, std::nullopt};
    }
    if (const auto points = points_of_other_half(cluster, collective, ranks))
      return CollectiveCost{extrapolated_cost(*points), std::nullopt, std::nullopt};
    const auto found = lines.find(ranks);
    if (found == lines.end()) return std::nullopt;
    return lower_envelope({found->second});
  };
  CollectiveCosts costs{find(Collective::kAllReduce, cluster.all_reduce),
                        find(Collective::kAllGather, cluster.all_gather),
                        find(Collective::kReduceScatter, cluster.reduce_scatter),
                        find(Collective::kAllToAll, cluster.all_to_all)};
  if (costs == CollectiveCosts{}) {
    const bool exchanges = !cluster.all_to_all.empty() ||
                           std::ranges::contains(cluster.measurements, Collective::kAllToAll,
                                                 &Measurement::collective);
    throw InputError(fmt::format(
        "cluster '{}' has no published costs between {} GPUs, expected a number that it has: "
        "all-reduce {}; all-gather {}; reduce-scatter {}{}",
        cluster.name, ranks, ranks_of(cluster, Collective::kAllReduce, cluster.all_reduce),
        ranks_of(cluster, Collective::kAllGather, cluster.all_gather),
        ranks_of(cluster, Collective::kReduceScatter, cluster.reduce_scatter),
        exchanges ? "; all-to-all " + ranks_of(cluster, Collective::kAllToAll, cluster.all_to_all)
                  : ""));
  }
  return costs;
}

CollectiveCosts by_formulas(const Cluster& cluster, int ranks) {
  const int gpus = cluster.gpus_per_node;
  if (!cluster.has_network && ranks > gpus) {
    throw InputError(
        fmt::format("cluster '{}' is one machine with {} GPUs, so it has no {} ranks: {}",
                    cluster.name, gpus, ranks,
                    cluster.measurements.empty() ? "give it a `network`, or --network-gbps"
                                                 : "measure two hosts, or give it a `network`"));
  }
  if (gpus == 1) return costs_of_links(cluster.network, cluster.algorithm, ranks, true);
  MERGEWISE_CHECK(gpus > 1 && cluster.node, "a node of several GPUs has links inside");
  if (ranks <= gpus) {
    return costs_of_links(*cluster.node, cluster.is_flat_ring ? cluster.algorithm : std::nullopt,
                          ranks, false);
  }
  if (ranks % gpus != 0) {
    throw InputError(
        fmt::format("cluster '{}' has {} GPUs per node, so {} ranks would leave a node partly "
                    "empty: expected at most {} or a multiple of it",
                    cluster.name, gpus, ranks, gpus));
  }
  return hierarchical(cluster, ranks);
}

double highest_bus_gbps(const Cluster& cluster) {
  double highest = 0;
  const auto add = [&](Collective collective, int ranks, Nanoseconds per_byte) {
    if (per_byte > 0) highest = std::max(highest, 8 * bus_factor(collective, ranks) / per_byte);
  };
  for (const auto& [collective, lines] : {std::pair{Collective::kAllReduce, &cluster.all_reduce},
                                          {Collective::kAllGather, &cluster.all_gather},
                                          {Collective::kReduceScatter, &cluster.reduce_scatter},
                                          {Collective::kAllToAll, &cluster.all_to_all}}) {
    for (const auto& [ranks, line] : *lines) add(collective, ranks, line.b_ns_per_byte);
  }
  for (const Measurement& measurement : cluster.measurements) {
    const auto& [bytes, time] = measurement.cost.points.back();
    add(measurement.collective, measurement.ranks, time / static_cast<double>(bytes));
  }
  return highest;
}

}  // namespace

const Measurement* Cluster::measurement(Collective collective, int ranks) const {
  for (const Measurement& measurement : measurements) {
    if (measurement.collective == collective && measurement.ranks == ranks) return &measurement;
  }
  return nullptr;
}

namespace {

std::optional<CollectiveCost> CollectiveCosts::* member_for(Collective collective) {
  switch (collective) {
    case Collective::kAllGather:
      return &CollectiveCosts::all_gather;
    case Collective::kReduceScatter:
      return &CollectiveCosts::reduce_scatter;
    case Collective::kAllToAll:
      return &CollectiveCosts::all_to_all;
    case Collective::kAllReduce:
      break;
  }
  return &CollectiveCosts::all_reduce;
}

}  // namespace

std::optional<CollectiveCost>& cost_of(CollectiveCosts& costs, Collective collective) {
  return costs.*member_for(collective);
}

const std::optional<CollectiveCost>& cost_of(const CollectiveCosts& costs, Collective collective) {
  return costs.*member_for(collective);
}

std::string network_title(const std::string& cluster, double gbps,
                          std::optional<double> latency_us) {
  if (gbps <= 0) return cluster;
  return fmt::format("{} at {:.6g} Gbit/s and {:.6g} us", cluster, gbps, latency_us.value_or(0));
}

CollectiveCosts costs_of(const Cluster& cluster, int ranks) {
  if (ranks < 1) {
    throw InputError(
        fmt::format("cluster '{}' is asked for {} GPUs, expected at least 1", cluster.name, ranks));
  }
  if (ranks == 1) {
    const CollectiveCost nothing{CostModel(), std::nullopt, std::nullopt};
    return {nothing, nothing, nothing, nothing};
  }
  if (cluster.published()) return published(cluster, ranks);
  if (cluster.measurements.empty()) return by_formulas(cluster, ranks);
  return scaled_costs(cluster, ranks, [&](int count) { return by_formulas(cluster, count); });
}

std::vector<int> measured_ranks_of(const Cluster& cluster) {
  std::set<int> ranks;
  for (const Measurement& measurement : cluster.measurements) ranks.insert(measurement.ranks);
  return {ranks.begin(), ranks.end()};
}

void set_costs(Profile& profile, int ranks, const CollectiveCosts& costs) {
  profile.ranks = ranks;
  profile.all_reduce = costs.all_reduce;
  profile.all_gather = costs.all_gather;
  profile.reduce_scatter = costs.reduce_scatter;
  profile.all_to_all = costs.all_to_all;
  profile.meshes.clear();
}

Cluster with_bandwidth(Cluster cluster, double gbps) {
  if (!cluster.measurements.empty()) {
    throw InputError(fmt::format(
        "cluster '{}' has measured points, which have no bandwidth to change: take one that is "
        "described by its links alone",
        cluster.name));
  }
  if (cluster.published()) {
    throw InputError(fmt::format(
        "cluster '{}' has published lines, which have no bandwidth to change: take one that is "
        "described by its links",
        cluster.name));
  }
  if (!(gbps > 0)) {
    throw InputError(fmt::format("a bandwidth of {} Gbit/s, expected more than 0", gbps));
  }
  if (!cluster.has_network) {
    cluster.transport = cluster.transport.value_or(usual_transport(gbps));
    cluster.network = link_of(*cluster.transport, gbps);
  }
  cluster.has_network = true;
  const double achieved = cluster.transport ? achieved_gbps(*cluster.transport, gbps) : gbps;
  cluster.network.beta_ns_per_byte = 8 / achieved;
  cluster.line_gbps = achieved < gbps ? gbps : 0;
  return cluster;
}

double line_gbps_of(const Cluster& cluster) {
  if (cluster.line_gbps > 0) return cluster.line_gbps;
  if (cluster.published()) return highest_bus_gbps(cluster);
  // The rate is rounded to a bit/s, since 8 / (8 / x) need not be x.
  const Nanoseconds beta = cluster.network.beta_ns_per_byte;
  return beta > 0 ? std::round(8e9 / beta) / 1e9 : 0;
}

LinkKind transport_of(const Cluster& cluster) {
  return cluster.transport.value_or(usual_transport(line_gbps_of(cluster)));
}

LinkKind node_link_of(const Cluster& cluster) {
  return cluster.node_link.value_or(
      usual_node_kind(cluster.node ? 8 / cluster.node->beta_ns_per_byte : 0));
}

double slowdown_on(const Cluster& cluster, int ranks) {
  if (ranks == 1) return 0;
  const bool spans_nodes = ranks > cluster.gpus_per_node;
  return slowdown_of(spans_nodes ? transport_of(cluster) : node_link_of(cluster),
                     line_gbps_of(cluster));
}

LinkCosts usual_network(double gbps) { return link_of(usual_transport(gbps), gbps); }

LinkCosts usual_node_link(double gbps) { return link_of(usual_node_kind(gbps), gbps); }

}  // namespace mergewise
