// SPDX-License-Identifier: Apache-2.0
// Combines the alpha-beta formulas of a cluster's links into the costs of its collectives.
// docs/simulation.md explains the formulas.
#include "bench/cost/cluster.hpp"

#include "bench/core/error.hpp"
#include "bench/cost/measured_cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

constexpr Algorithm kBest[] = {Algorithm::kRing, Algorithm::kTree, Algorithm::kHalvingDoubling};

using Lines = std::vector<LinearCost>;

LinearCost operator+(const LinearCost& one, const LinearCost& other) {
  return {one.a_ns + other.a_ns, one.b_ns_per_byte + other.b_ns_per_byte};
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
    if (std::any_of(needed.begin(), needed.end(), beats)) continue;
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
LinkCosts slower(const LinkCosts& one, const LinkCosts& other) {
  return {std::max(one.alpha_ns, other.alpha_ns),
          std::max(one.beta_ns_per_byte, other.beta_ns_per_byte),
          std::max(one.gamma_ns_per_byte, other.gamma_ns_per_byte)};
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
CollectiveCosts hierarchical(const Cluster& cluster, int ranks) {
  const int gpus = cluster.gpus_per_node;
  const int nodes = ranks / gpus;
  const LinkCosts& inside = *cluster.node;
  LinkCosts between = cluster.network;
  between.gamma_ns_per_byte /= gpus;
  LinkCosts between_gathers = cluster.network;
  between_gathers.beta_ns_per_byte *= gpus;  // of what one GPU contributes

  Lines reduces = all_reduces(between, cluster.algorithm, nodes);
  // Each GPU contributes the part of the data that it holds, then one part for each node.
  const double part = 1.0 / gpus;
  LinearCost last = all_gather_line(Algorithm::kRing, inside, gpus);
  const LinearCost gather_inside{last.a_ns, last.b_ns_per_byte * nodes};
  last.b_ns_per_byte *= part;
  const LinearCost first = reduce_scatter_line(inside, gpus);
  for (LinearCost& line : reduces) line = first + line + last;
  Lines gathers{all_gather_line(Algorithm::kRing, between_gathers, nodes) + gather_inside};
  Lines scatters{first + reduce_scatter_line(between, nodes)};

  if (!cluster.algorithm || *cluster.algorithm == Algorithm::kRing) {
    const LinkCosts ring = slower(cluster.network, inside);
    reduces.push_back(all_reduce_line(Algorithm::kRing, ring, ranks));
    gathers.push_back(all_gather_line(Algorithm::kRing, ring, ranks));
    scatters.push_back(reduce_scatter_line(ring, ranks));
  }
  return {lower_envelope(reduces), lower_envelope(gathers), lower_envelope(scatters),
          lower_envelope({all_to_all_across_nodes(cluster.network, inside, gpus, ranks)})};
}

std::string ranks_of(const Cluster& cluster, Collective collective,
                     const std::map<int, LinearCost>& lines) {
  std::set<int> all;
  for (const auto& [ranks, line] : lines) all.insert(ranks);
  for (const Measurement& one : cluster.measurements) {
    if (one.collective == collective) all.insert(one.ranks);
  }
  std::string text;
  for (const int ranks : all) text += fmt::format("{}{}", text.empty() ? "" : ", ", ranks);
  return text.empty() ? "none" : text;
}

CollectiveCosts published(const Cluster& cluster, int ranks) {
  const auto find = [&](Collective collective,
                        const std::map<int, LinearCost>& lines) -> std::optional<CollectiveCost> {
    if (const Measurement* measured = cluster.measurement(collective, ranks)) {
      return CollectiveCost{extrapolated_cost(measured->cost), std::nullopt, std::nullopt};
    }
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
                           std::ranges::count(cluster.measurements, Collective::kAllToAll,
                                              &Measurement::collective) > 0;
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
    throw InputError(fmt::format(
        "cluster '{}' is one machine with {} GPUs, so it has no {} ranks: give it a `network`, or "
        "--network-gbps",
        cluster.name, gpus, ranks));
  }
  if (gpus == 1) return costs_of_links(cluster.network, cluster.algorithm, ranks, true);
  MERGEWISE_CHECK(gpus > 1 && cluster.node, "a node of several GPUs has links inside");
  if (ranks <= gpus) return costs_of_links(*cluster.node, std::nullopt, ranks, false);
  if (ranks % gpus != 0) {
    throw InputError(
        fmt::format("cluster '{}' has {} GPUs per node, so {} ranks would leave a node partly "
                    "empty: expected at most {} or a multiple of it",
                    cluster.name, gpus, ranks, gpus));
  }
  return hierarchical(cluster, ranks);
}

}  // namespace

const Measurement* Cluster::measurement(Collective collective, int ranks) const {
  for (const Measurement& one : measurements) {
    if (one.collective == collective && one.ranks == ranks) return &one;
  }
  return nullptr;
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
  if (!cluster.has_network) cluster.network = usual_network(gbps);
  cluster.has_network = true;
  cluster.network.beta_ns_per_byte = 8 / gbps;
  return cluster;
}

// The latencies are those of the built-in clusters, whose files give their sources.
LinkCosts usual_network(double gbps) { return {gbps < 100 ? 30'300.0 : 9'600.0, 8 / gbps, 0}; }

LinkCosts usual_node_link(double gbps) {
  return {gbps <= kFastestPcieGbps ? 5'700.0 : 3'400.0, 8 / gbps, 0};
}

}  // namespace mergewise
