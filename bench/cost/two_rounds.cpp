// SPDX-License-Identifier: Apache-2.0
// Adds up the stages of the hierarchical exchange, which run one after another on one stream.
#include "bench/cost/two_rounds.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

// Beyond this size, the table of the exchange is extrapolated linearly.
constexpr Bytes kLargestSampledBucket = Bytes{1} << 36;

// The two rounds between several nodes. Each GPU exchanges its slice with one GPU of every other
// node, and the GPUs of a node share its network link.
class RoundsBetweenNodes {
 public:
  RoundsBetweenNodes(const Cluster& cluster, int ranks)
      : nodes_(ranks / cluster.gpus_per_node), measured_(costs_of(cluster, ranks)) {
    Cluster links = cluster;
    links.measurements.clear();
    formulas_ = costs_of(links, ranks);
    links.network.beta_ns_per_byte *= cluster.gpus_per_node;
    links.gpus_per_node = 1;
    ns_per_byte_ = links.network.beta_ns_per_byte;
    own_ = costs_of(links, nodes_);
  }

  [[nodiscard]] Nanoseconds operator()(Bytes share) const {
    const Nanoseconds least = ns_per_byte_ * static_cast<double>(share * (nodes_ - 1));
    return std::max(least, scaled(&CollectiveCosts::all_to_all, share * nodes_)) +
           std::max(least, scaled(&CollectiveCosts::all_gather, share));
  }

 private:
  // No measurement has this pattern. The formula is therefore off by as much as that of the same
  // collective among all ranks, at the size that puts the same bytes on the network.
  [[nodiscard]] Nanoseconds scaled(std::optional<CollectiveCost> CollectiveCosts::* collective,
                                   Bytes bytes) const {
    const auto time = [&](const CollectiveCosts& costs) {
      return (costs.*collective).value().planning()(bytes);
    };
    return time(own_) * (time(measured_) / time(formulas_));
  }

  int nodes_;
  Nanoseconds ns_per_byte_ = 0;
  CollectiveCosts measured_;
  CollectiveCosts formulas_;
  CollectiveCosts own_;
};

// The cost knows only a bucket's bytes, so it counts the blocks of a single tensor.
CostModel hierarchical_rounds(const WireFormat& wire, const CompressorCost& kernels,
                              const Cluster& cluster, int ranks) {
  const int gpus = std::min(ranks, cluster.gpus_per_node);
  const int nodes = ranks / gpus;
  const CollectiveCosts inside = costs_of(cluster, gpus);
  std::optional<RoundsBetweenNodes> between;
  if (nodes > 1) between.emplace(cluster, ranks);
  MeasuredCost table;
  for (Bytes dense = 128 * wire.element_bytes(); dense <= kLargestSampledBucket; dense *= 2) {
    const Bytes share = share_bytes(wire, wire.wire_bytes(dense, 1), ranks);
    // A rank encodes the sum of `gpus` slices, so it reads as much as for a whole bucket.
    const Nanoseconds in_kernels = kernels.compress(dense) + kernels.reduce(dense / gpus);
    const Nanoseconds in_node = inside.all_to_all.value().planning()(dense) +
                                inside.all_gather.value().planning()(share * nodes);
    table.points.emplace_back(dense, in_kernels + in_node + (between ? (*between)(share) : 0));
  }
  return table;
}

}  // namespace

bool is_hierarchical(const CompressorSpec& compressor, const Cluster& cluster, int ranks) {
  if (compressor.bits == 0 || ranks < 2 || cluster.gpus_per_node < 2) return false;
  if (compressor.topology == "auto") return ranks > cluster.gpus_per_node;
  return compressor.topology == "hierarchical";
}

void place_on_cluster(Profile& profile, const Cluster& cluster, int ranks) {
  set_costs(profile, ranks, costs_of(cluster, ranks));
  const WireFormat wire(compressor_of(profile), size_of(profile.grad_dtype));
  const auto found = profile.compressors.find(profile.compressor);
  if (wire.spec().bits == 0 || found == profile.compressors.end()) return;
  CompressorCost& cost = found->second;
  MERGEWISE_CHECK(!cost.rounds, "the rounds of one cluster are not those of another");
  if (!is_hierarchical(wire.spec(), cluster, ranks)) return;
  cost = {{}, cost.decompress, {}, hierarchical_rounds(wire, cost, cluster, ranks)};
}

std::vector<std::string> topology_notes(const Profile& profile) {
  const std::string topology = compressor_of(profile).topology;
  const auto found = profile.compressors.find(profile.compressor);
  if (topology == "auto" || found == profile.compressors.end()) return {};
  const bool has_rounds = found->second.rounds.has_value();
  if (has_rounds == (topology == "hierarchical")) return {};
  return {fmt::format(
      "the plan uses the profile's {}, whatever the topology: `mergewise calibrate --compressor "
      "{},topology={}` measures that exchange",
      has_rounds ? "`rounds`" : "costs of a flat exchange", profile.compressor, topology)};
}

}  // namespace mergewise
