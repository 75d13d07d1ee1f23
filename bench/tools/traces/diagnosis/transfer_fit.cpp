// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/diagnosis/transfer_fit.hpp"

#include "bench/core/median.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

namespace mergewise {
namespace {

/// The typical duration of a busy period. `weight` is the number of steps in which it occurred.
struct TransferPoint {
  double count = 0;
  double bytes = 0;
  Nanoseconds duration = 0;
  double weight = 0;
};

/// If ranks are missing, a duration can include waiting, so the minimum replaces the median.
std::vector<TransferPoint> transfer_points(const TracedTransfers& transfers, bool all_ranks) {
  std::map<std::tuple<std::size_t, std::size_t, Bytes>, std::vector<Nanoseconds>> durations;
  for (const std::vector<BusyPeriod>& step : transfers.steps) {
    for (const BusyPeriod& period : step) {
      durations[{period.first, period.count, period.bytes}].push_back(period.duration);
    }
  }
  std::vector<TransferPoint> points;
  for (const auto& [period, times] : durations) {
    points.push_back({static_cast<double>(std::get<1>(period)),
                      static_cast<double>(std::get<2>(period)),
                      all_ranks ? median(times) : *std::ranges::min_element(times),
                      static_cast<double>(times.size())});
  }
  return points;
}

/// The sums for a least-squares fit of duration = a * count + b * bytes.
struct TransferSums {
  double cc = 0, cb = 0, bb = 0, cd = 0, bd = 0;

  explicit TransferSums(const std::vector<TransferPoint>& points) {
    for (const TransferPoint& point : points) {
      cc += point.weight * point.count * point.count;
      cb += point.weight * point.count * point.bytes;
      bb += point.weight * point.bytes * point.bytes;
      cd += point.weight * point.count * point.duration;
      bd += point.weight * point.bytes * point.duration;
    }
  }
  [[nodiscard]] LinearCost with_latency(Nanoseconds a) const {
    return {a, std::max((bd - a * cb) / bb, 0.0)};
  }
  /// Needs two sizes. Neither a nor b is negative.
  [[nodiscard]] LinearCost best() const {
    const double determinant = cc * bb - cb * cb;
    if (cc * bd < cb * cd) return {cd / cc, 0};
    return with_latency(std::max((cd * bb - bd * cb) / determinant, 0.0));
  }
};

double scatter_around(const LinearCost& line, const TracedTransfers& transfers) {
  std::vector<double> shares;
  for (const std::vector<BusyPeriod>& step : transfers.steps) {
    Nanoseconds off = 0;
    Nanoseconds all = 0;
    for (const BusyPeriod& period : step) {
      const auto more = static_cast<double>(period.count - 1);
      off += std::abs(line.at(period.bytes) + more * line.a_ns - period.duration);
      all += period.duration;
    }
    shares.push_back(all > 0 ? off / all : 0);
  }
  return median(shares);
}

/// Large messages use protocols with a longer latency than the smallest ones have. So the latency
/// is also read from the line through the traced size and a sixteenth of it.
std::optional<Nanoseconds> latency_on(const CostModel& cluster,
                                      const std::vector<TransferPoint>& points, Bytes size) {
  Nanoseconds expected = 0;
  Nanoseconds traced = 0;
  for (const TransferPoint& point : points) {
    expected += point.weight * point.count * cluster(static_cast<Bytes>(point.bytes / point.count));
    traced += point.weight * point.duration;
  }
  if (std::min(expected, traced) <= kAsOnCluster * std::max(expected, traced)) return std::nullopt;
  return std::max(cluster(1), (16 * cluster(size / 16) - cluster(size)) / 15) * traced / expected;
}

}  // namespace

std::optional<TransferFit> fit_transfers(const TracedTransfers& transfers, bool all_ranks,
                                         const std::optional<CostModel>& on_cluster) {
  std::set<long> sizes;  // logarithmic size classes, about 10 % apart
  for (const Bytes bytes : transfers.sizes) {
    if (bytes == 0) return std::nullopt;
    sizes.insert(std::lround(10 * std::log(static_cast<double>(bytes))));
  }
  const std::vector<TransferPoint> points = transfer_points(transfers, all_ranks);
  TransferPoint maxima;
  double smallest = points.front().bytes;
  double largest = 0;
  Nanoseconds shortest = points.front().duration;
  for (const TransferPoint& point : points) {
    maxima.bytes = std::max(maxima.bytes, point.bytes);
    maxima.duration = std::max(maxima.duration, point.duration);
    smallest = std::min(smallest, point.bytes / point.count);
    largest = std::max(largest, point.bytes / point.count);
    shortest = std::min(shortest, point.duration / point.count);
  }
  const TransferSums sums(points);
  if (largest > 1.5 * smallest && sums.best().b_ns_per_byte * maxima.bytes < maxima.duration / 2) {
    const bool latency_bound = all_ranks && transfers.sizes.size() >= kManyCollectives &&
                               scatter_around(sums.best(), transfers) < 0.1;
    if (!latency_bound) return std::nullopt;
  }
  TransferFit fit{sums.best(), std::nullopt};
  if (sizes.size() < 3 || largest < 4 * smallest) {
    fit = {sums.with_latency(0), sums.with_latency(shortest)};
    const auto latency =
        on_cluster ? latency_on(*on_cluster, points, static_cast<Bytes>(largest)) : std::nullopt;
    if (latency) fit = {sums.with_latency(std::min(*latency, shortest)), std::nullopt, 0, true};
  }
  fit.scatter = scatter_around(fit.line, transfers);
  return fit;
}

}  // namespace mergewise
