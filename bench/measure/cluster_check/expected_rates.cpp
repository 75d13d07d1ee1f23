// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/expected_rates.hpp"

#include "bench/core/median.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <ranges>

namespace mergewise {
namespace {

using Scope = Bandwidth::Scope;

// docs/validation.md has the false alarms and the missed losses of these limits. Healthy clusters
// deliver 71 to 98 % of their line rate, and a link at half its rate under 50 %.
constexpr double kShareOfMeasured = 0.9;
constexpr double kShareOfStated = 0.65;
constexpr Bytes kLargestBuffer = Bytes{1} << 30;
constexpr std::size_t kMaxBlamed = 8;

// A rate limit lets a burst pass, and a launch takes time, so a timing must not be short.
void set_repetitions(BusTest& test, Nanoseconds expected_ns) {
  constexpr Nanoseconds kLongEnough = 300e6;
  constexpr double kMost = 50;
  test.repetitions = static_cast<int>(std::clamp(std::ceil(kLongEnough / expected_ns), 1.0, kMost));
}

// Expects the rate of the largest size that takes at most a second.
Bandwidth as_measured(Scope scope, const Measurement& measured) {
  const Bytes parts = buffer_factor(measured.collective, measured.ranks);
  auto chosen = measured.cost.points.front();
  for (const auto& point : measured.cost.points) {
    if (point.second <= 1e9 && point.first * parts <= kLargestBuffer) chosen = point;
  }
  Bandwidth row{
      .scope = scope,
      .test = {.hosts = {}, .collective = measured.collective, .bytes = chosen.first * parts},
      .needed_share = kShareOfMeasured,
      .is_expected_as_measured = true};
  row.expected_gb_per_s =
      bus_gb_per_s(measured.collective, measured.ranks, row.test.bytes, chosen.second);
  set_repetitions(row.test, chosen.second);
  return row;
}

// Takes the smallest power of two that needs a tenth of a second.
Bandwidth at_rate(Scope scope, Collective collective, int ranks, double gb_per_s) {
  Bandwidth row{.scope = scope, .test = {.hosts = {}, .collective = collective, .bytes = 1024}};
  const auto time = [&] { return bus_gb_per_s(collective, ranks, row.test.bytes, 1) / gb_per_s; };
  while (time() < 100e6 && row.test.bytes < kLargestBuffer) row.test.bytes *= 2;
  set_repetitions(row.test, time());
  return row;
}

// An all-gather is a ring through every adapter. An all-reduce on two hosts may be a tree, which
// hides a slow link.
Bandwidth test_of_pairs(const Cluster& cluster) {
  for (const int ranks : measured_ranks_of(cluster)) {
    const Measurement* const measured = cluster.measurement(Collective::kAllGather, ranks);
    if (measured != nullptr && ranks > cluster.gpus_per_node)
      return as_measured(Scope::kPair, *measured);
  }
  const double stated =
      cluster.published() ? line_gbps_of(cluster) / 8 : 1 / cluster.network.beta_ns_per_byte;
  Bandwidth row = at_rate(Scope::kPair, Collective::kAllGather, 2 * cluster.gpus_per_node, stated);
  row.expected_gb_per_s = stated;
  row.needed_share = kShareOfStated;
  return row;
}

// CPUs may be far slower than the link of GPUs that the file names, so the size is a modest one.
Bandwidth test_inside_hosts(const Cluster& cluster) {
  constexpr Bytes kModestBuffer = Bytes{64} << 20;
  if (const Measurement* measured =
          cluster.measurement(Collective::kAllReduce, cluster.gpus_per_node))
    return as_measured(Scope::kInsideHost, *measured);
  return {.scope = Scope::kInsideHost, .test = {.hosts = {}, .bytes = kModestBuffer}};
}

Bandwidth test_of_all_ranks(const Cluster& cluster, const HostList& hosts,
                            const BusTest& of_pairs) {
  const auto ranks = static_cast<int>(hosts.of_rank.size());
  Bandwidth row{.scope = Scope::kAllRanks, .test = of_pairs};
  row.test.collective = Collective::kAllReduce;
  row.test.hosts.assign_range(std::views::iota(std::size_t{0}, hosts.names.size()));
  const bool has_cost = !cluster.published() || cluster.all_reduce.contains(ranks) ||
                        cluster.measurement(Collective::kAllReduce, ranks) != nullptr;
  if (!has_cost) return row;
  const Nanoseconds time = costs_of(cluster, ranks).all_reduce.value().planning()(row.test.bytes);
  row.expected_gb_per_s =
      bus_gb_per_s(Collective::kAllReduce, ranks, row.test.bytes, std::max(time, 1.0));
  return row;
}

Bandwidth on_hosts(Bandwidth row, std::vector<std::size_t> hosts) {
  row.test.hosts = std::move(hosts);
  return row;
}

void add_round(std::vector<Bandwidth>& rows, const std::vector<Bandwidth>& round,
               const BusTester& tester) {
  const std::vector<BusTest> tests(std::from_range,
                                   round | std::views::transform(&Bandwidth::test));
  for (const auto [row, rate] : std::views::zip(round, tester.run(tests)))
    rows.emplace_back(row).gb_per_s = rate;
}

void repeat_failures(std::span<Bandwidth> rows, const BusTester& tester) {
  constexpr int kRepeats = 2;
  for (int repeat = 0; repeat < kRepeats; ++repeat) {
    for (Bandwidth& row : rows) {
      if (row.fails() && tester.has_time())
        row.gb_per_s = std::max(row.gb_per_s, tester.run({row.test}).at(0));
    }
  }
}

struct PairsOfHost {
  std::vector<const Bandwidth*> failed;
  std::size_t passed = 0;

  [[nodiscard]] bool is_at_fault() const { return passed == 0 && failed.size() > 1; }
};

std::map<std::size_t, PairsOfHost> pairs_by_host(const std::vector<Bandwidth>& rows) {
  std::map<std::size_t, PairsOfHost> pairs;
  for (const Bandwidth& row : rows) {
    if (row.scope != Scope::kPair) continue;
    for (const std::size_t host : row.test.hosts) {
      if (row.fails()) pairs[host].failed.push_back(&row);
      pairs[host].passed += row.fails() ? 0 : 1;
    }
  }
  return pairs;
}

// A healthy host between two slow ones fails with both. A host that has passed tells them apart.
void test_suspects(std::vector<Bandwidth>& rows, const Bandwidth& pair, const BusTester& tester) {
  std::vector<std::size_t> suspects;
  std::optional<std::size_t> healthy;
  for (const auto& [host, pairs] : pairs_by_host(rows)) {
    if (pairs.is_at_fault()) suspects.push_back(host);
    if (pairs.passed > 0) healthy = host;
  }
  if (suspects.size() < 2 || !healthy) return;
  for (const std::size_t host : suspects) {
    if (tester.has_time()) add_round(rows, {on_hosts(pair, {host, *healthy})}, tester);
  }
}

std::string shortfall(const Bandwidth& row, const Cluster& cluster) {
  const double expected = row.expected_gb_per_s.value();
  return fmt::format("{:.0f} % of the {} GB/s that {} {}, and {:.0f} % are needed",
                     std::floor(100 * row.gb_per_s / expected), gbps_text(expected),
                     excerpt(cluster.name), row.is_expected_as_measured ? "measured" : "states",
                     100 * row.needed_share);
}

// A slow peer lowers only one of a rank's rates, so its best one counts.
std::string slowest_adapter(std::size_t host, const HostList& hosts,
                            const std::vector<AdapterRate>& adapters) {
  std::map<int, double> best;
  for (const AdapterRate& rate : adapters) best[rate.rank] = std::max(best[rate.rank], rate.gbps);
  std::vector<int> own = hosts.ranks_by_host()[host];
  std::erase_if(own, [&](int rank) { return !best.contains(rank); });
  if (own.size() < 2) return "";
  const int slowest = std::ranges::min(own, {}, [&](int rank) { return best.at(rank); });
  return fmt::format(
      ". Its slowest adapter is that of rank {} ({} against {} Gbit/s)", slowest,
      gbps_text(best.at(slowest)),
      gbps_text(median(std::vector<double>(std::from_range, best | std::views::values))));
}

const Bandwidth& best_of(const std::vector<const Bandwidth*>& rows) {
  return *std::ranges::max(rows, {}, &Bandwidth::gb_per_s);
}

Finding to_fix(std::vector<std::string> hosts, std::string text, const char* remedy) {
  return {.kind = kBelowCluster,
          .must_fix = true,
          .hosts = std::move(hosts),
          .text = std::move(text),
          .remedy = remedy};
}

std::vector<Finding> pair_findings(const std::vector<Bandwidth>& rows, const Cluster& cluster,
                                   const HostList& hosts,
                                   const std::vector<AdapterRate>& adapters) {
  const std::map<std::size_t, PairsOfHost> by_host = pairs_by_host(rows);
  std::vector<const Bandwidth*> failed;
  for (const Bandwidth& row : rows) {
    if (row.scope == Scope::kPair && row.fails()) failed.push_back(&row);
  }
  if (failed.empty()) return {};
  if (std::ranges::none_of(by_host | std::views::values, &PairsOfHost::passed)) {
    return {to_fix(hosts.names,
                   "the network reaches at most " + shortfall(best_of(failed), cluster),
                   "look at the interface or transport in use, at the switches and at other "
                   "traffic, or correct the file")};
  }
  std::vector<Finding> findings;
  for (const auto& [host, pairs] : by_host) {
    if (!pairs.is_at_fault()) continue;
    findings.push_back(to_fix(
        {hosts.names[host]},
        fmt::format("{} reaches {}{}", hosts.names[host], shortfall(best_of(pairs.failed), cluster),
                    slowest_adapter(host, hosts, adapters)),
        "look at its cable, its switch port and its PCIe link, or leave the host out"));
    std::erase_if(
        failed, [&](const Bandwidth* row) { return std::ranges::contains(row->test.hosts, host); });
  }
  for (const Bandwidth* row : failed) {
    const std::vector names{hosts.names[row->test.hosts[0]], hosts.names[row->test.hosts[1]]};
    findings.push_back(
        to_fix(names, fmt::format("{} reach {}", join_names(names), shortfall(*row, cluster)),
               "look at the cables and switches between them, or leave one of the two out"));
  }
  return findings;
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

std::vector<Bandwidth> measure_bandwidths(const Cluster& cluster, const HostList& hosts,
                                          const BusTester& tester) {
  std::vector<Bandwidth> rows;
  if (cluster.gpus_per_node > 1) {
    std::vector<Bandwidth> round;
    for (std::size_t host = 0; host < hosts.names.size(); ++host)
      round.push_back(on_hosts(test_inside_hosts(cluster), {host}));
    add_round(rows, round, tester);
  }
  if (hosts.names.size() == 1) {
    repeat_failures(rows, tester);
    return rows;
  }
  const Bandwidth pair = test_of_pairs(cluster);
  for (const Round& neighbours : neighbour_pairs(hosts.of_rank)) {
    std::vector<Bandwidth> round;
    for (const auto& [a, b] : neighbours) round.push_back(on_hosts(pair, {a, b}));
    add_round(rows, round, tester);
  }
  repeat_failures(rows, tester);
  test_suspects(rows, pair, tester);
  add_round(rows, {test_of_all_ranks(cluster, hosts, pair.test)}, tester);
  return rows;
}

std::vector<Finding> bandwidth_findings(const std::vector<Bandwidth>& bandwidths,
                                        const Cluster& cluster, const HostList& hosts,
                                        const std::vector<AdapterRate>& adapters) {
  std::vector<Finding> findings = pair_findings(bandwidths, cluster, hosts, adapters);
  for (const Bandwidth& row : bandwidths) {
    if (row.scope != Scope::kInsideHost || !row.fails()) continue;
    const std::string& host = hosts.names[row.test.hosts[0]];
    findings.push_back(to_fix(
        {host}, fmt::format("the ranks inside {} reach {}", host, shortfall(row, cluster)),
        "look at the links between its GPUs and at what else runs there, or leave the host out"));
  }
  if (const std::size_t all = findings.size(); all > kMaxBlamed) {
    findings.resize(kMaxBlamed);
    findings.back().text += fmt::format(", and {} more hosts or pairs fail too", all - kMaxBlamed);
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
