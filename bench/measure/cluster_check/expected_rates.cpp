// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/expected_rates.hpp"

#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <ranges>

namespace mergewise {
namespace {

using Basis = Bandwidth::Basis;
using Scope = Bandwidth::Scope;
using Point = std::pair<Bytes, Nanoseconds>;

constexpr Bytes kLargestBuffer = Bytes{1} << 30;
// A collective of the file may take as long as this many of the tester's timings.
constexpr double kLongestOfFile = 2.5;

double rate_at(const Measurement& measured, const Point& point) {
  return bus_gb_per_s(measured.collective, measured.ranks, measured.buffer_of(point.first),
                      point.second);
}

// A burst inflates the smaller sizes more, so only the largest counts.
double top_rate(const Measurement& measured) {
  return rate_at(measured, measured.cost.points.back());
}

// Repeats the largest size that is quick enough, but at least one that shows the link's rate.
Bandwidth repetition_of(const Measurement& measured, Scope scope, std::vector<std::size_t> hosts,
                        const BusTester& tester) {
  Point chosen = measured.cost.points.front();
  for (const Point& point : measured.cost.points) {
    const bool is_quick = point.second <= kLongestOfFile * tester.timing_ns &&
                          measured.buffer_of(point.first) <= kLargestBuffer;
    if (is_quick || measured.buffer_of(chosen.first) < kLeastBufferForRate) chosen = point;
  }
  return {.scope = scope,
          .test = {.hosts = std::move(hosts),
                   .collective = measured.collective,
                   .bytes = measured.buffer_of(chosen.first),
                   .longest_ns = std::max(2 * chosen.second, tester.timing_ns),
                   .timing_ns = tester.timing_ns},
          .basis = Basis::kMeasured,
          .expected_gb_per_s = rate_at(measured, chosen),
          .needed_share = measured.shows_rate() ? kShareOfEqualTest : kShareOfOtherRate};
}

// CPUs may be far slower than the link of GPUs that the file names, so only a measurement counts.
Bandwidth test_inside(std::size_t host, const Cluster& cluster, const BusTester& tester) {
  if (const auto* measured = cluster.measurement(Collective::kAllReduce, cluster.gpus_per_node))
    return repetition_of(*measured, Scope::kInsideHost, {host}, tester);
  return {.scope = Scope::kInsideHost, .test = tester.test(Collective::kAllReduce, {host})};
}

// A ring through all ranks crosses the links inside the hosts too.
double stated_rate(const Cluster& cluster) {
  if (cluster.published()) return line_gbps_of(cluster) / 8;
  return 1 / std::max(cluster.network.beta_ns_per_byte,
                      cluster.node ? cluster.node->beta_ns_per_byte : 0);
}

// The file's first two hosts probably share a switch, so only the best pair faces their rate.
Bandwidth test_of_best_pair(Bandwidth pair, const Cluster& cluster, const BusTester& tester) {
  for (const Collective collective : {Collective::kAllGather, Collective::kAllReduce}) {
    const Measurement* const of_two = cluster.measurement(collective, 2 * cluster.gpus_per_node);
    if (of_two != nullptr && of_two->shows_rate())
      return repetition_of(*of_two, Scope::kBestPair, pair.test.hosts, tester);
  }
  const auto expect = [&](Basis basis, double gb_per_s, double share) {
    pair.basis = basis;
    pair.expected_gb_per_s = gb_per_s;
    pair.needed_share = share;
  };
  pair.scope = Scope::kBestPair;
  auto between_hosts = cluster.measurements | std::views::filter([&](const Measurement& one) {
                         return one.ranks > cluster.gpus_per_node;
                       });
  // The `network` of a short file is as inflated as its smaller sizes.
  if (!between_hosts.empty() && std::ranges::none_of(between_hosts, &Measurement::shows_rate)) {
    const auto longest = std::ranges::max_element(between_hosts, {}, &Measurement::largest_buffer);
    expect(Basis::kMeasured, top_rate(*longest), kShareOfOtherRate);
    return pair;
  }
  expect(Basis::kStated, stated_rate(cluster), kShareOfOtherRate);
  for (const Measurement& measured : between_hosts) {
    const bool is_ring = measured.collective == Collective::kAllGather && measured.shows_rate();
    const bool demands_more =
        kShareOfEqualTest * top_rate(measured) > pair.needed_share * pair.expected_gb_per_s;
    if (is_ring && demands_more) expect(Basis::kMeasured, top_rate(measured), kShareOfEqualTest);
  }
  return pair;
}

// A test that has no rate yet runs in any case.
void run_until_it_passes(Bandwidth& row, const BusTester& tester) {
  constexpr int kRepeats = 2;
  if (row.best.gb_per_s == 0) tester.measure(row);
  for (int repeat = 0; repeat < kRepeats && row.fails() && tester.has_time(); ++repeat)
    tester.measure(row);
}

// Large clusters vary too much from run to run for the limit of equal tests.
Bandwidth measure_all_ranks(const Cluster& cluster, const HostList& hosts,
                            const BusTester& tester) {
  const auto ranks = static_cast<int>(hosts.of_rank.size());
  const std::vector<std::size_t> all(std::from_range, std::views::iota(0UZ, hosts.names.size()));
  Bandwidth row{.scope = Scope::kAllRanks, .test = tester.test(Collective::kAllReduce, all)};
  if (const Measurement* measured = cluster.measurement(Collective::kAllReduce, ranks)) {
    row = repetition_of(*measured, Scope::kAllRanks, all, tester);
    row.needed_share = measured->shows_rate() ? kShareOfOtherRate : 0;
  }
  run_until_it_passes(row, tester);
  const bool has_cost = !cluster.published() || cluster.all_reduce.contains(ranks);
  if (row.basis != Basis::kNone || !has_cost) return row;
  const Nanoseconds time = costs_of(cluster, ranks).all_reduce.value().planning()(row.best.bytes);
  row.basis = Basis::kEstimated;
  row.expected_gb_per_s =
      bus_gb_per_s(Collective::kAllReduce, ranks, row.best.bytes, std::max(time, 1.0));
  return row;
}

Finding finding_of(const Bandwidth& row, const Cluster& cluster, const HostList& hosts) {
  const std::string shortfall =
      fmt::format("{:.0f} % of the {} GB/s that {} {}, and {:.0f} % are needed",
                  row.whole_percent(), gbps_text(row.expected_gb_per_s), excerpt(cluster.name),
                  row.basis == Basis::kMeasured ? "measured" : "states", 100 * row.needed_share);
  Finding finding{
      .kind = "below_cluster",
      .hosts = hosts.names,
      .text = (row.scope == Scope::kAllRanks ? "the network's all-reduce of all ranks reaches "
                                             : "the network reaches at most ") +
              shortfall,
      .remedy =
          "look at the interface or transport in use, at the switches and at "
          "other traffic, or correct the file"};
  if (row.scope != Scope::kInsideHost) return finding;
  finding.hosts = {hosts.names[row.test.hosts[0]]};
  finding.text = fmt::format("the ranks inside {} reach {}", finding.hosts[0], shortfall);
  finding.remedy =
      "look at the links between its GPUs and at what else runs there, or leave the host out";
  return finding;
}

}  // namespace

std::string cluster_mismatch(const Cluster& cluster, const HostList& hosts) {
  const std::optional<int> each = hosts.ranks_each();
  if (each != cluster.gpus_per_node) {
    return fmt::format(
        "--cluster {} describes {} on each host, but these hosts have {}: start that many, or give "
        "a file "
        "with their `gpus_per_node`",
        excerpt(cluster.name), counted(cluster.gpus_per_node, "rank"),
        each ? std::to_string(*each) : "different numbers");
  }
  const bool knows_network = cluster.has_network && line_gbps_of(cluster) > 0;
  if (hosts.names.size() > 1 && !knows_network) {
    return fmt::format(
        "--cluster {} has no network, so it says nothing on {} hosts: calibrate two hosts, or give "
        "it a `network`",
        excerpt(cluster.name), hosts.names.size());
  }
  return "";
}

std::vector<Bandwidth> compare_with_file(const Cluster& cluster, const HostList& hosts,
                                         const std::vector<Bandwidth>& pairs,
                                         const BusTester& tester) {
  std::vector<Bandwidth> rows;
  if (cluster.gpus_per_node > 1) {
    for (std::size_t host = 0; host < hosts.names.size(); ++host)
      rows.push_back(test_inside(host, cluster, tester));
    tester.measure(rows);
  }
  if (!pairs.empty()) {
    const auto rate = [](const Bandwidth& pair) { return pair.best.gb_per_s; };
    rows.push_back(test_of_best_pair(std::ranges::max(pairs, {}, rate), cluster, tester));
  }
  for (Bandwidth& row : rows) run_until_it_passes(row, tester);
  const bool has_reduced_all = !pairs.empty() && hosts.names.size() == 2 &&
                               rows.back().test.collective == Collective::kAllReduce;
  if (!pairs.empty() && !has_reduced_all) rows.push_back(measure_all_ranks(cluster, hosts, tester));
  return rows;
}

std::vector<Finding> file_findings(const std::vector<Bandwidth>& rows, const Cluster& cluster,
                                   const HostList& hosts, const std::vector<Finding>& known) {
  std::vector<Finding> findings;
  for (const Bandwidth& row : rows) {
    const bool is_explained = row.scope == Scope::kAllRanks &&
                              (!findings.empty() || std::ranges::any_of(known, &Finding::must_fix));
    if (row.fails() && !is_explained) findings.push_back(finding_of(row, cluster, hosts));
  }
  if (hosts.names.size() == 1 && cluster.has_network) {
    findings.push_back(
        {.kind = "not_measured",
         .must_fix = false,
         .hosts = {},
         .text = fmt::format("one host does not test the network of {}", excerpt(cluster.name)),
         .remedy = "check two or more"});
  }
  return findings;
}

}  // namespace mergewise
