// SPDX-License-Identifier: Apache-2.0
// Loads a cluster description, such as those in configs/clusters, and derives the cost models of
// collectives on that cluster for any number of ranks. Simulations use them in place of a
// calibration.
#pragma once

#include "bench/core/units.hpp"
#include "bench/cost/algorithm.hpp"
#include "bench/cost/link_kind.hpp"
#include "bench/cost/profile.hpp"
#include "bench/cost/wire.hpp"

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The cost models of the collectives for one number of ranks. An empty member means that the cost
/// is unknown.
struct CollectiveCosts {
  std::optional<CollectiveCost> all_reduce;
  std::optional<CollectiveCost> all_gather;
  std::optional<CollectiveCost> reduce_scatter;
  std::optional<CollectiveCost> all_to_all{};
  friend bool operator==(const CollectiveCosts&, const CollectiveCosts&) = default;
};

[[nodiscard]] std::optional<CollectiveCost>& cost_of(CollectiveCosts& costs, Collective collective);
[[nodiscard]] const std::optional<CollectiveCost>& cost_of(const CollectiveCosts& costs,
                                                           Collective collective);

/// Replaces the profile's number of ranks and all of its collective costs.
void set_costs(Profile& profile, int ranks, const CollectiveCosts& costs);

/// Smaller buffers take mostly their latency, or pass a rate limit as a burst. This is 1 MiB, less
/// what the rounding to whole ranks may take.
inline constexpr Bytes kLeastBufferForRate = 1'000'000;

/// The measured times of one collective for one number of ranks. All sizes are above 0. For an
/// all-gather, the size is what one rank contributes.
struct Measurement {
  Collective collective = Collective::kAllReduce;
  int ranks = 2;
  MeasuredCost cost;
  friend bool operator==(const Measurement&, const Measurement&) = default;

  /// Returns the whole buffer of a point of this size.
  [[nodiscard]] Bytes buffer_of(Bytes size) const {
    return size * buffer_factor(collective, ranks);
  }
  [[nodiscard]] Bytes largest_buffer() const { return buffer_of(cost.points.back().first); }
  [[nodiscard]] bool shows_rate() const { return largest_buffer() >= kLeastBufferForRate; }
};

/// Describes a cluster's interconnect in one of two ways. With link parameters, formulas give the
/// costs for any number of ranks. With published linear costs, only the listed numbers of ranks
/// have costs. Measured times may be added to either form, or be the only data.
struct Cluster {
  std::string name;  ///< The file's name without its extension, such as "ethernet_10g".
  std::string description;
  std::string source;  ///< The origin of the numbers.
  int gpus_per_node = 1;
  LinkCosts network;              ///< The link between nodes, which the GPUs of a node share.
  std::optional<LinkCosts> node;  ///< The link inside a node. Required if gpus_per_node > 1.
  /// The all-reduce algorithm between nodes. If this is empty, each size uses the fastest of ring,
  /// tree and halving-doubling.
  std::optional<Algorithm> algorithm;
  /// The next three maps hold published linear costs by number of ranks. If any has an entry,
  /// `network` and `node` are ignored.
  std::map<int, LinearCost> all_reduce;
  std::map<int, LinearCost> all_gather;
  std::map<int, LinearCost> reduce_scatter;
  /// Measured times, which take precedence. If the cluster has links, the collectives, sizes and
  /// numbers of ranks that were not measured use the formulas, scaled to match the nearest
  /// measurement.
  std::vector<Measurement> measurements;
  /// The cluster's GPU, as an id in configs/accelerators or a path. It is empty if the file names
  /// none.
  std::string accelerator;
  std::map<int, LinearCost> all_to_all{};  ///< Published linear costs, like `all_reduce`.
  bool has_network = true;  ///< If it is false, the cluster is one node, and `network` is unused.
  std::optional<LinkKind> transport{};  ///< Without it, `network` achieves its whole rate.
  std::optional<LinkKind> node_link{};
  double line_gbps = 0;  ///< The given rate, if `network` achieves another one. Otherwise it is 0.
  bool is_flat_ring = false;  ///< `algorithm` is one ring through all ranks, as Gloo's is.
  /// The share by which the measured times varied, if their calibration warned of that. Else 0.
  double noise = 0;
  friend bool operator==(const Cluster&, const Cluster&) = default;

  /// Returns whether the cluster has costs only for the numbers of ranks that it lists.
  [[nodiscard]] bool published() const {
    return !all_reduce.empty() || !all_gather.empty() || !reduce_scatter.empty() ||
           !all_to_all.empty() || (!measurements.empty() && has_network && network == LinkCosts{});
  }
  /// Returns a pointer to the matching element of `measurements`, or nullptr if there is none.
  [[nodiscard]] const Measurement* measurement(Collective collective, int ranks) const;
};

/// Returns the collective costs for `ranks` GPUs, which fill one node after another. One rank costs
/// nothing. Across several multi-GPU nodes, an all-reduce is hierarchical: a reduce-scatter inside
/// each node, an all-reduce between the nodes, and an all-gather inside each node. A flat ring is
/// used instead where it is faster, unless the cluster names another algorithm.
/// All-gather and reduce-scatter always use that ring.
/// Throws InputError if `ranks` is below 1, if it would fill the last of several nodes only partly,
/// or if the cluster lists its costs and lacks this number. The message then has the listed
/// numbers.
[[nodiscard]] CollectiveCosts costs_of(const Cluster& cluster, int ranks);

/// Returns the numbers of ranks of its measurements, each once and in ascending order.
[[nodiscard]] std::vector<int> measured_ranks_of(const Cluster& cluster);

/// Returns the cluster with another line rate, in Gbit/s, of which TCP may achieve less. Throws
/// InputError if the bandwidth is not above 0, or if the cluster has published linear costs or
/// measurements.
[[nodiscard]] Cluster with_bandwidth(Cluster cluster, double gbps);

/// Names a network in messages: "ethernet_10g at 10 Gbit/s and 30.3 us". A rate of 0 is unknown.
[[nodiscard]] std::string network_title(const std::string& cluster, double gbps,
                                        std::optional<double> latency_us);

/// Returns the network's rate in Gbit/s before any limit of TCP. Without links, it is the highest
/// bus bandwidth of the cluster's costs. It is 0 without a network.
[[nodiscard]] double line_gbps_of(const Cluster& cluster);
/// These two functions return the stated kind of a link, or else the one that its rate suggests.
[[nodiscard]] LinkKind transport_of(const Cluster& cluster);
[[nodiscard]] LinkKind node_link_of(const Cluster& cluster);
/// Returns the share of its speed that compute loses to a collective among this many ranks. One
/// that spans nodes takes the network's.
[[nodiscard]] double slowdown_on(const Cluster& cluster, int ranks);

/// Returns a link between nodes with a positive rate in Gbit/s. Its latency is TCP's below 100
/// Gbit/s, and RDMA's from there.
[[nodiscard]] LinkCosts usual_network(double gbps);
/// Returns a link inside a node. Its latency is PCIe's up to that bus's rate, and NVLink's above.
[[nodiscard]] LinkCosts usual_node_link(double gbps);

/// Loads ID.yaml from the directory, or the file `id` if that is a path. Throws InputError for an
/// invalid file, with its line and column, and for an unknown id, with the existing ids.
[[nodiscard]] Cluster load_cluster(const std::string& id, const std::filesystem::path& directory);
/// Returns the sorted ids of the directory's clusters. Throws InputError if it cannot be listed.
[[nodiscard]] std::vector<std::string> cluster_ids(const std::filesystem::path& directory);

}  // namespace mergewise
