// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/stragglers.hpp"

#include "bench/core/median.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>

namespace mergewise {
namespace {

constexpr std::size_t kMaxColumns = 32;
constexpr Nanoseconds kMinLateness = 2e6;
constexpr double kLateFraction = 0.02;
constexpr double kLateFractionOversubscribed = 0.25;
constexpr double kNearlyAlways = 0.9;
constexpr double kMinLastFraction = 0.1;
// With fewer iterations and also less time, a delay may be transient noise.
constexpr std::size_t kEnoughIterations = 6;
constexpr Nanoseconds kEnoughTime = 1e9;

// The arrivals of one iteration.
struct Lateness {
  std::vector<std::vector<Nanoseconds>> behind;  // by rank and bucket: delay after the median rank
  std::vector<std::size_t> last;                 // by bucket: the last rank to arrive
  Nanoseconds iteration_ns = 0;
  Nanoseconds clock_error_ns = 0;
};

// Returns each bucket's ready time on rank 0's clock, relative to `origin`.
std::vector<double> ready_times(const RankStamps& rank, std::size_t iteration, Stamp origin) {
  std::vector<double> ready;
  for (const StampedSpan& span : rank.iterations.at(iteration).spans) {
    if (span.activity != Activity::kBackward && span.activity != Activity::kPack) continue;
    ready.resize(std::max(ready.size(), span.index + 1));
    // Spans are in time order, so a bucket's packing overrides its backward work.
    ready[span.index] = static_cast<double>(span.end - origin);
  }
  return ready;
}

Lateness lateness_of(const std::vector<RankStamps>& ranks, std::size_t iteration) {
  const IterationStamps& first = ranks.front().iterations.at(iteration);
  Lateness late;
  late.iteration_ns = static_cast<double>(first.end - first.begin);
  for (const RankStamps& rank : ranks) {
    late.behind.push_back(ready_times(rank, iteration, first.begin));
    late.clock_error_ns = std::max(late.clock_error_ns, rank.clock_error_ns);
  }
  for (std::size_t bucket = 0; bucket < late.behind.front().size(); ++bucket) {
    std::vector<double> times;
    for (const auto& of_rank : late.behind) times.push_back(of_rank.at(bucket));
    late.last.push_back(static_cast<std::size_t>(std::ranges::max_element(times) - times.begin()));
    // The lower median is used, or else half of the ranks could never count as late.
    const auto middle = times.begin() + static_cast<std::ptrdiff_t>((times.size() - 1) / 2);
    std::nth_element(times.begin(), middle, times.end());
    for (auto& of_rank : late.behind) of_rank[bucket] = std::max(0.0, of_rank[bucket] - *middle);
  }
  return late;
}

std::vector<Lateness> lateness_of(const std::vector<RankStamps>& ranks) {
  std::vector<Lateness> all;
  if (ranks.size() < 2) return all;
  for (std::size_t iteration = 0; iteration < ranks.front().iterations.size(); ++iteration) {
    Lateness late = lateness_of(ranks, iteration);
    if (!late.last.empty()) all.push_back(std::move(late));
  }
  return all;
}

std::vector<double> last_fractions(const std::vector<Lateness>& iterations) {
  std::vector<double> parts(iterations.front().behind.size());
  double buckets = 0;
  for (const Lateness& late : iterations) {
    for (const std::size_t rank : late.last) parts[rank] += 1;
    buckets += static_cast<double>(late.last.size());
  }
  for (double& part : parts) part /= buckets;
  return parts;
}

// Returns a rank's median delay. Returns nothing unless the rank is nearly always late by `part` of
// the iteration.
std::optional<Nanoseconds> steady_lateness(const std::vector<Lateness>& iterations,
                                           std::size_t rank, double part) {
  std::vector<double> typical;
  double late_iterations = 0;
  for (const Lateness& late : iterations) {
    typical.push_back(median(late.behind[rank]));
    const Nanoseconds margin =
        std::max({kMinLateness, 3 * late.clock_error_ns, part * late.iteration_ns});
    if (typical.back() >= margin) late_iterations += 1;
  }
  if (late_iterations < kNearlyAlways * static_cast<double>(iterations.size())) return std::nullopt;
  return median(typical);
}

struct LateHost {
  std::vector<int> ranks;
  std::vector<Nanoseconds> late_ns;
  double last = 0;
};

Finding late_finding(const std::string& host, const LateHost& late) {
  return {"late_rank",
          true,
          {host},
          fmt::format("{} on {} {} last in {:.0f} % of the buckets, {} late",
                      format_ranks(late.ranks), host, late.ranks.size() == 1 ? "arrives" : "arrive",
                      100 * late.last, human_time(median(late.late_ns))),
          "look at what else runs there and at its clock rates, or leave the host out"};
}

}  // namespace

std::optional<Arrivals> arrivals_of(const std::vector<RankStamps>& ranks) {
  const std::vector<Lateness> iterations = lateness_of(ranks);
  if (iterations.empty()) return std::nullopt;
  const std::size_t buckets = iterations.front().last.size();
  const std::size_t columns = std::min(buckets, kMaxColumns);
  Arrivals arrivals{
      {}, std::vector<std::vector<Nanoseconds>>(ranks.size()), last_fractions(iterations)};
  for (std::size_t column = 0; column < columns; ++column) {
    const std::size_t begin = column * buckets / columns;
    arrivals.ends.push_back((column + 1) * buckets / columns);
    for (std::size_t rank = 0; rank < ranks.size(); ++rank) {
      std::vector<double> times;
      for (const Lateness& late : iterations) {
        for (std::size_t bucket = begin; bucket < arrivals.ends.back(); ++bucket) {
          times.push_back(late.behind[rank].at(bucket));
        }
      }
      arrivals.late_ns[rank].push_back(std::round(median(times)));
    }
  }
  return arrivals;
}

std::vector<Finding> find_stragglers(const std::vector<const std::vector<RankStamps>*>& cases,
                                     const HostList& hosts, bool oversubscribed) {
  std::vector<Lateness> iterations;
  Nanoseconds watched = 0;
  for (const std::vector<RankStamps>* ranks : cases) {
    for (Lateness& late : lateness_of(*ranks)) {
      watched += late.iteration_ns;
      iterations.push_back(std::move(late));
    }
  }
  if (iterations.size() < kEnoughIterations && watched < kEnoughTime) return {};
  const std::vector<double> last = last_fractions(iterations);
  std::map<std::size_t, LateHost> late_hosts;
  for (std::size_t rank = 0; rank < last.size(); ++rank) {
    const auto late_ns = steady_lateness(
        iterations, rank, oversubscribed ? kLateFractionOversubscribed : kLateFraction);
    if (!late_ns) continue;
    LateHost& host = late_hosts[hosts.of_rank.at(rank)];
    host.ranks.push_back(static_cast<int>(rank));
    host.late_ns.push_back(*late_ns);
    host.last += last[rank];
  }
  std::vector<Finding> findings;
  for (const auto& [host, late] : late_hosts) {
    if (late.last >= kMinLastFraction) findings.push_back(late_finding(hosts.names[host], late));
  }
  return findings;
}

}  // namespace mergewise
