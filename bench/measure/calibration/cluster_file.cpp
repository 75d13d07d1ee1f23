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

// Returns the measurement that tells a link's rate, or null. An all-gather is always a ring,
// whereas NCCL's all-reduce may send less over the network.
const Measurement* with_rate(const std::vector<Measurement>& all) {
  for (const Collective collective :
       {Collective::kAllGather, Collective::kAllReduce, Collective::kReduceScatter}) {
    const auto found = std::ranges::find(all, collective, &Measurement::collective);
    if (found != all.end() && found->shows_rate()) return &*found;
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

// A burst makes the smaller sizes too fast, and the slope of a fitted line several times so.
double top_bus_rate(const Measurement& measured, Nanoseconds without_ns = 0) {
  const auto [bytes, time] = measured.cost.points.back();
  return bus_factor(measured.collective, measured.ranks) * static_cast<double>(bytes) /
         std::max(time - without_ns, time / 2);
}

// Each step of Gloo's ring costs one latency. NCCL's grows with the logarithm of the hosts, so its
// links get the latencies of its own model, which the measurements scale.
std::string link_line(const char* key, const std::vector<Measurement>& all,
                      const Measurement& of_rate, std::optional<LinkKind> of_nccl) {
  const Measurement& measured = *with_rate(all);
  const auto reduces = std::ranges::find(all, Collective::kAllReduce, &Measurement::collective);
  const Nanoseconds step_ns =
      reduces != all.end() ? latency_of(*reduces) / 2 : latency_of(measured);
  const Nanoseconds alpha_ns =
      of_nccl ? link_of(*of_nccl, 1).alpha_ns : step_ns / (measured.ranks - 1);
  return fmt::format("{}: {{alpha_us: {:.1f}, gbps: {}}}\n", key, alpha_ns / 1e3,
                     gbps_text(8 * top_bus_rate(of_rate, latency_of(of_rate))));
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

// A long ring spends much of its time on latency, and runs at the rate of its slowest host. Two
// hosts show the link's rate, unless their time sufficed only for smaller buffers.
const Measurement& network_rate_from(const CalibratedCluster& cluster) {
  const Measurement& of_all = *with_rate(cluster.of_all);
  const Measurement* const of_two = with_rate(cluster.of_first_two);
  const bool is_as_long =
      of_two != nullptr && 2 * of_two->largest_buffer() > of_all.largest_buffer();
  return is_as_long ? *of_two : of_all;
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
    while (points.size() > 1 && std::isnan(points.back().low_ns) &&
           measured.buffer_of(points[points.size() - 2].bytes) >= kLeastBufferForRate)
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
  return "no all-reduce or all-gather reached 1 MiB: raise --largest or --budget";
}

std::string cluster_yaml(const CalibratedCluster& cluster, const std::string& started) {
  const auto of_nccl = [&](LinkKind kind) {
    return is_gpu(cluster.device) ? std::optional(kind) : std::nullopt;
  };
  std::string text = fmt::format(
      "schema: mergewise/cluster/1\ndescription: \"{}\"\nsource: \"mergewise calibrate, {}\"\n\n",
      cluster_summary(cluster), started);
  if (cluster.noise > 0) {
    text += fmt::format("noise: {:.2f}  # The times varied by this share, so calibrate again.\n",
                        cluster.noise);
  }
  if (!cluster.accelerator.empty()) text += fmt::format("accelerator: {}\n", cluster.accelerator);
  text += fmt::format("gpus_per_node: {}\n", cluster.ranks_each);
  text +=
      "# What the points lack comes from the formulas of these links, scaled to the nearest "
      "measurement.\n";
  if (!is_gpu(cluster.device)) text += "transport: tcp\nalgorithm: flat_ring\n";
  if (cluster.hosts > 1)
    text +=
        link_line("network", cluster.of_all, network_rate_from(cluster), of_nccl(LinkKind::kRdma));
  if (cluster.ranks_each > 1)
    text += link_line("node", inside_host(cluster), *with_rate(inside_host(cluster)),
                      of_nccl(LinkKind::kNvlink));
  text +=
      "\n# Each point is [bytes, ns]. The bytes of an all-gather are those that one rank "
      "contributes.\n";
  for (const Collective collective : kCollectives) {
    std::string entries;
    for (const auto* measurements :
         {&cluster.of_first_host, &cluster.of_first_two, &cluster.of_all}) {
      for (const Measurement& measured : *measurements) {
        if (measured.collective == collective) entries += points_text(measured);
      }
    }
    if (!entries.empty()) text += fmt::format("{}:\n{}", name_of(collective), entries);
  }
  return text;
}

std::string cluster_summary(const CalibratedCluster& cluster) {
  const auto rate = [](const Measurement& measured) {
    return gbps_text(top_bus_rate(measured)) + " GB/s";
  };
  std::vector<std::string> rates;
  if (cluster.hosts > 1) rates.push_back(rate(network_rate_from(cluster)) + " between hosts");
  if (cluster.ranks_each > 1)
    rates.push_back(rate(*with_rate(inside_host(cluster))) + " inside a host");
  return fmt::format("{} of {}, bus bandwidth {}", counted(cluster.hosts, "host"),
                     counted(cluster.ranks_each, "rank"), join_with_and(rates));
}

}  // namespace mergewise
