// SPDX-License-Identifier: Apache-2.0
// Reads cluster descriptions (configs/clusters/*.yaml).
#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/cost/fit.hpp"

#include <fmt/format.h>

#include <vector>

namespace mergewise {
namespace {

constexpr const char* kSchema = "mergewise/cluster/1";
constexpr const char* kFlatRing = "flat_ring";
constexpr int kMaxGpus = 4096;
constexpr int kMaxMeasuredGpus = 1 << 20;
constexpr Bytes kLargestPoint = Bytes{1} << 40;
constexpr double kMaxTimeNs = 1e15;
constexpr double kMinLinkGbps = 1e-6;
constexpr double kMaxLinkGbps = 1e9;
constexpr double kMaxNoise = 1e6;

std::string said(const Node& node, const char* what) {
  std::string text = node.as_string();
  if (text.empty()) node.fail(fmt::format("'{}' is empty, expected a sentence", what));
  return text;
}

// Reads a time from exactly one of the keys `NAME_us` and `NAME_ns`.
Nanoseconds time_from(const Node& node, const std::string& name) {
  const auto in_us = node.find(name + "_us");
  const auto in_ns = node.find(name + "_ns");
  if (in_us.has_value() == in_ns.has_value()) {
    node.fail(fmt::format("expected either '{0}_us' or '{0}_ns'", name));
  }
  return in_us ? 1e3 * in_us->as_number(0, kMaxTimeNs / 1e3) : in_ns->as_number(0, kMaxTimeNs);
}

LinkCosts link_from(const Node& node, std::optional<LinkKind> kind,
                    LinkKind (*usual)(double gbps)) {
  node.allow_keys({"alpha_us", "alpha_ns", "gbps", "gamma_ns_per_byte"});
  const double gbps = node.at("gbps").as_number(kMinLinkGbps, kMaxLinkGbps);
  LinkCosts link = link_of(kind.value_or(usual(gbps)), gbps);
  if (node.find("alpha_us") || node.find("alpha_ns")) link.alpha_ns = time_from(node, "alpha");
  if (const auto gamma = node.find("gamma_ns_per_byte")) {
    link.gamma_ns_per_byte = gamma->as_number(0, kMaxTimeNs);
  }
  return link;
}

MeasuredCost points_from(const Node& list) {
  MeasuredCost cost;
  for (const Node& point : list.as_list()) {
    if (!point.is_list() || point.as_list().size() != 2) {
      point.fail("this is no point, expected [bytes, ns]");
    }
    const Node& size = point.as_list()[0];
    const Bytes bytes = size.as_integer(1, kLargestPoint);
    if (!cost.points.empty() && bytes <= cost.points.back().first) {
      size.fail(fmt::format("{} bytes follow {} bytes, expected points by increasing bytes", bytes,
                            cost.points.back().first));
    }
    cost.points.emplace_back(bytes, point.as_list()[1].as_number(1, kMaxTimeNs));
  }
  if (cost.points.empty()) list.fail("'points' is empty, expected at least one [bytes, ns]");
  // A cost never falls, so one slow size would otherwise slow all larger ones.
  return isotonic_fit(std::move(cost.points));
}

// Returns the linear costs and adds the measured points to the cluster. The cluster's links must
// have been read already.
std::map<int, LinearCost> read_costs(const Node& root, Collective collective, Cluster& cluster) {
  std::map<int, LinearCost> lines;
  const auto list = root.find(name_of(collective));
  if (!list) return lines;
  if (list->as_list().empty()) {
    list->fail(fmt::format("'{}' is empty, expected at least one line", name_of(collective)));
  }
  for (const Node& entry : list->as_list()) {
    entry.allow_keys({"ranks", "a_us", "a_ns", "b_ns_per_byte", "points"});
    const auto points = entry.find("points");
    const Node number = entry.at("ranks");
    const auto ranks = static_cast<int>(number.as_integer(2, points ? kMaxMeasuredGpus : kMaxGpus));
    if (lines.contains(ranks) || cluster.measurement(collective, ranks) != nullptr) {
      number.fail(
          fmt::format("there is a line for {} ranks already, expected one for each number", ranks));
    }
    if (!points) {
      lines[ranks] = {time_from(entry, "a"), entry.at("b_ns_per_byte").as_number(0, kMaxTimeNs)};
      continue;
    }
    if (entry.as_map().size() > 2) entry.fail("this has points and a line, expected one of them");
    if (ranks > cluster.gpus_per_node && ranks % cluster.gpus_per_node != 0) {
      number.fail(fmt::format("{} ranks do not fill nodes of {} GPUs, expected a multiple of that",
                              ranks, cluster.gpus_per_node));
    }
    cluster.measurements.push_back({collective, ranks, points_from(*points)});
  }
  return lines;
}

// Returns whether the file must describe links. It need not if it has linear costs, or only
// measured points.
bool needs_links(const Node& root) {
  bool has_points = false;
  for (const Collective collective : kCollectives) {
    const auto list = root.find(name_of(collective));
    if (!list) continue;
    if (list->as_list().empty()) return false;
    for (const Node& entry : list->as_list()) {
      if (!entry.find("points")) return false;
      has_points = true;
    }
  }
  return !has_points || root.find("network") || root.find("node") || root.find("gpus_per_node") ||
         root.find("algorithm");
}

void read_link_kinds(const Node& root, Cluster& cluster) {
  if (const auto node = root.find("transport")) {
    cluster.transport = link_kind_from(one_of(*node, "transport", transport_names()));
  }
  if (const auto node = root.find("node_link")) {
    cluster.node_link = link_kind_from(one_of(*node, "node_link", node_link_names()));
  }
}

void read_links(const Node& root, Cluster& cluster) {
  cluster.has_network = root.find("network") || !(root.find("node") || root.find("gpus_per_node"));
  if (cluster.has_network)
    cluster.network = link_from(root.at("network"), cluster.transport, usual_transport);
  if (const auto gpus = root.find("gpus_per_node")) {
    cluster.gpus_per_node = static_cast<int>(gpus->as_integer(1, kMaxGpus));
    if (cluster.gpus_per_node > 1 && cluster.node_link == LinkKind::kHost) {
      cluster.node = link_of(LinkKind::kHost, usual_gbps(LinkKind::kHost));
    } else if (cluster.gpus_per_node > 1 && !root.find("node")) {
      gpus->fail(fmt::format("{} GPUs per node need 'node', expected the links between them",
                             cluster.gpus_per_node));
    }
  }
  if (const auto node = root.find("node")) {
    if (cluster.gpus_per_node == 1) {
      node->fail("one GPU a node has no links inside, expected 'gpus_per_node' above 1 with it");
    }
    cluster.node = link_from(*node, cluster.node_link, usual_node_kind);
  }
  if (const auto algorithm = root.find("algorithm")) {
    // The published double-tree formula exceeds the network's bandwidth, so no real cluster may use
    // it.
    std::vector<std::string> names = algorithm_names();
    std::erase(names, name_of(Algorithm::kDoubleTreePublished));
    names.emplace_back(kFlatRing);
    const std::string name = one_of(*algorithm, "algorithm", names);
    cluster.is_flat_ring = name == kFlatRing;
    cluster.algorithm = cluster.is_flat_ring ? Algorithm::kRing : algorithm_from(name);
  }
}

Cluster cluster_from(const Node& root, const std::filesystem::path& file) {
  reject_other_kind(root, "cluster");
  root.allow_keys({"schema", "name", "description", "source", "gpus_per_node", "network", "node",
                   "algorithm", "accelerator", "all_reduce", "all_gather", "reduce_scatter",
                   "all_to_all", "transport", "node_link", "noise"});
  if (const auto schema = root.find("schema")) (void)one_of(*schema, "schema", {kSchema});
  Cluster cluster;
  // One id everywhere: results name the cluster, so the name must lead back to the file.
  cluster.name = file.stem().string();
  if (const auto text = root.find("description")) cluster.description = said(*text, "description");
  if (const auto text = root.find("source")) cluster.source = said(*text, "source");
  if (const auto accelerator = root.find("accelerator")) {
    const std::string text = accelerator->as_string();
    if (text.empty()) accelerator->fail("'accelerator' is empty, expected an id or a file");
    cluster.accelerator =
        names_a_file(text) ? std::filesystem::absolute(file.parent_path() / text).string() : text;
  }
  if (const auto noise = root.find("noise")) cluster.noise = noise->as_number(0, kMaxNoise);
  read_link_kinds(root, cluster);
  const bool has_links = needs_links(root);
  if (has_links) read_links(root, cluster);
  cluster.all_reduce = read_costs(root, Collective::kAllReduce, cluster);
  cluster.all_gather = read_costs(root, Collective::kAllGather, cluster);
  cluster.reduce_scatter = read_costs(root, Collective::kReduceScatter, cluster);
  cluster.all_to_all = read_costs(root, Collective::kAllToAll, cluster);
  // The rates next to measurements are achieved ones.
  if (has_links && cluster.has_network && cluster.transport && cluster.measurements.empty()) {
    return with_bandwidth(cluster, line_gbps_of(cluster));
  }
  if (has_links) return cluster;
  for (const char* key : {"network", "node", "algorithm", "gpus_per_node", "node_link"}) {
    if (root.find(key)) {
      root.at(key).fail(fmt::format(
          "'{}' would be ignored with published lines, expected one or the other", key));
    }
  }
  return cluster;
}

}  // namespace

std::vector<std::string> cluster_ids(const std::filesystem::path& directory) {
  return yaml_ids(directory, "cluster");
}

Cluster load_cluster(const std::string& id, const std::filesystem::path& directory) {
  const std::filesystem::path file = yaml_file(id, directory, "cluster");
  return cluster_from(parse_file(file, kConfigLimits), file);
}

}  // namespace mergewise
