// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/cluster_file.hpp"

#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/measure/cluster_check/host_list.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <ranges>

namespace mergewise {
namespace {

constexpr std::size_t kSizesForRate = 3;
// Smaller buffers take mostly their latency, or pass a rate limit as a burst.
constexpr Bytes kLeastForRate = Bytes{1} << 19;

Bytes buffer_of(const Measurement& measured, Bytes bytes) {
  return bytes * buffer_factor(measured.collective, measured.ranks);
}

// Returns the measurement that tells a link's rate, or null. An all-gather is always a ring,
// whereas NCCL's all-reduce may send less over the network.
const Measurement* with_rate(const std::vector<Measurement>& all) {
  for (const Collective collective :
       {Collective::kAllGather, Collective::kAllReduce, Collective::kReduceScatter}) {
    const auto found = std::ranges::find(all, collective, &Measurement::collective);
    if (found != all.end() && buffer_of(*found, found->cost.points.back().first) >= kLeastForRate)
      return &*found;
  }
  return nullptr;
}

// Below 64 bytes, Gloo has fewer elements than pieces to send, and skips messages.
Nanoseconds latency_of(const Measurement& measured) {
  std::vector<Nanoseconds> times;
  for (const auto& [bytes, time] : measured.cost.points) {
    if (bytes >= 64 && bytes <= 4096) times.push_back(time);
  }
  return times.empty() ? measured.cost.points.front().second : median(times);
}

// The slope of a fitted line is no substitute: a burst makes it several times too fast.
double top_bus_rate(const Measurement& measured, Nanoseconds without_ns = 0) {
  std::vector<double> rates;
  for (const auto& [bytes, time] :
       measured.cost.points | std::views::reverse | std::views::take(kSizesForRate)) {
    rates.push_back(bus_factor(measured.collective, measured.ranks) * static_cast<double>(bytes) /
                    std::max(time - without_ns, time / 2));
  }
  return median(rates);
}

// Each step of Gloo's ring costs one latency. NCCL's grows with the logarithm of the hosts, so its
// links get the latencies of its own model, which the measurements scale.
std::string link_line(const char* key, const std::vector<Measurement>& all,
                      std::optional<LinkKind> of_nccl) {
  const Measurement& measured = *with_rate(all);
  const auto reduces = std::ranges::find(all, Collective::kAllReduce, &Measurement::collective);
  const Nanoseconds step_ns =
      reduces != all.end() ? latency_of(*reduces) / 2 : latency_of(measured);
  const Nanoseconds alpha_ns =
      of_nccl ? link_of(*of_nccl, 1).alpha_ns : step_ns / (measured.ranks - 1);
  return fmt::format("{}: {{alpha_us: {:.1f}, gbps: {}}}\n", key, alpha_ns / 1e3,
                     gbps_text(8 * top_bus_rate(measured, latency_of(measured))));
}

std::string points_text(const Measurement& measured) {
  constexpr std::size_t kPointsInALine = 4;
  std::vector<std::string> lines;
  for (const auto points : measured.cost.points | std::views::chunk(kPointsInALine)) {
    std::vector<std::string> pairs;
    for (const auto& [bytes, time] : points)
      pairs.push_back(fmt::format("[{}, {:.0f}]", bytes, std::max(time, 1.0)));
    lines.push_back(join(pairs));
  }
  return fmt::format("  - ranks: {}\n    points: [{}]\n", measured.ranks,
                     join(lines, ",\n             "));
}

const std::vector<Measurement>& inside_host(const CalibratedCluster& cluster) {
  return cluster.hosts > 1 ? cluster.of_first_host : cluster.of_all;
}

}  // namespace

std::vector<Measurement> cluster_measurements(const std::vector<Calibration>& calibrations,
                                              int ranks) {
  std::vector<Measurement> all;
  for (const Collective collective : kCollectives) {
    const auto found = std::ranges::find_if(calibrations, [&](const Calibration& one) {
      return one.collective == name_of(collective) &&
             one.variant == name_of(CostVariant::kBackToBack);
    });
    if (found == calibrations.end() || found->points.empty()) continue;
    Measurement& measured =
        all.emplace_back(Measurement{.collective = collective, .ranks = ranks, .cost = {}});
    std::span<const CalibrationPoint> points = found->points;
    while (points.size() > kSizesForRate && std::isnan(points.back().low_ns) &&
           buffer_of(measured, points[points.size() - 2].bytes) >= kLeastForRate)
      points = points.first(points.size() - 1);
    for (const CalibrationPoint& point : points)
      measured.cost.points.emplace_back(point.bytes, point.ns);
  }
  return all;
}

std::string missing_rates(const CalibratedCluster& cluster) {
  if (cluster.of_all.empty()) return "it needs a collective in the variant back_to_back";
  const bool lacks_node = cluster.ranks_each > 1 && with_rate(inside_host(cluster)) == nullptr;
  if (with_rate(cluster.of_all) != nullptr && !lacks_node) return "";
  return fmt::format("no all-reduce or all-gather reached {}: raise --largest or --budget",
                     human_bytes(kLeastForRate));
}

std::string cluster_yaml(const CalibratedCluster& cluster, const std::string& started) {
  const auto of_nccl = [&](LinkKind kind) {
    return is_gpu(cluster.device) ? std::optional(kind) : std::nullopt;
  };
  std::string text = fmt::format(
      "schema: mergewise/cluster/1\ndescription: \"{}\"\nsource: \"mergewise calibrate, {}\"\n\n",
      cluster_summary(cluster), started);
  if (!cluster.accelerator.empty()) text += fmt::format("accelerator: {}\n", cluster.accelerator);
  text += fmt::format("gpus_per_node: {}\n", cluster.ranks_each);
  text +=
      "# What the points lack comes from the formulas of these links, scaled to the nearest "
      "measurement.\n";
  if (!is_gpu(cluster.device)) text += "transport: tcp\nalgorithm: flat_ring\n";
  if (cluster.hosts > 1) text += link_line("network", cluster.of_all, of_nccl(LinkKind::kRdma));
  if (cluster.ranks_each > 1)
    text += link_line("node", inside_host(cluster), of_nccl(LinkKind::kNvlink));
  text +=
      "\n# Each point is [bytes, ns]. The bytes of an all-gather are those that one rank "
      "contributes.\n";
  for (const Collective collective : kCollectives) {
    std::string entries;
    for (const auto* measurements : {&cluster.of_first_host, &cluster.of_all}) {
      for (const Measurement& measured : *measurements) {
        if (measured.collective == collective) entries += points_text(measured);
      }
    }
    if (!entries.empty()) text += fmt::format("{}:\n{}", name_of(collective), entries);
  }
  return text;
}

std::string cluster_summary(const CalibratedCluster& cluster) {
  const auto rate = [](const std::vector<Measurement>& all) {
    return gbps_text(top_bus_rate(*with_rate(all))) + " GB/s";
  };
  std::vector<std::string> rates;
  if (cluster.hosts > 1) rates.push_back(rate(cluster.of_all) + " between hosts");
  if (cluster.ranks_each > 1) rates.push_back(rate(inside_host(cluster)) + " inside a host");
  return fmt::format("{} of {}, bus bandwidth {}", counted(cluster.hosts, "host"),
                     counted(cluster.ranks_each, "rank"), join_with_and(rates));
}

}  // namespace mergewise
