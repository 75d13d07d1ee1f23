// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/slow_links.hpp"

#include "bench/core/median.hpp"
#include "bench/measure/cluster_check/host_list.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

namespace mergewise {
namespace {

constexpr double kSlowRate = 0.5;
constexpr double kVerySlowRate = 0.2;
constexpr double kLongLatency = 10;
constexpr Nanoseconds kMinExtraLatency = 2e6;
// Each link of a host is measured in a different round, so this many bad ones cannot be transient
// noise.
constexpr std::size_t kLinksOfABadHost = 8;
constexpr std::size_t kMaxLinksNamed = 8;
// Of more hosts than this, the links of one hardly move the median.
constexpr std::size_t kManyHosts = 16;

// What links are judged by.
enum class LinkMetric { kRate, kLatency };

double metric_of(const LinkRate& link, LinkMetric metric) {
  return metric == LinkMetric::kRate ? link.gbps : link.latency_ns;
}

struct JudgedLink {
  std::size_t index = 0;
  double value = 0;
  double usual = 0;      // of the other links
  double goodness = 0;   // 1 for the usual, and less for worse
  bool settled = false;  // It was measured often enough to be named.
};

// The links that leave a host, that reach it, or all of its links.
enum class Side { kSends, kReceives, kBoth };

// Links that are bad for one reason: all of a host's side, or a single one where `host` is empty.
struct Fault {
  std::string host;
  Side side = Side::kBoth;
  std::vector<JudgedLink> links;  // the worst first
};

// Returns the reference value for each link. With three hosts, a bad host is part of most links. So
// a link is compared with the median of the links that exclude one of its hosts, whichever median
// is better. With two hosts, the reference is the opposite direction.
std::vector<double> reference_values(const std::vector<LinkRate>& links, LinkMetric metric) {
  std::map<std::string, double> without;
  for (const LinkRate& link : links) without[link.from] = without[link.to] = 0;
  std::vector<double> all;
  for (const LinkRate& link : links) all.push_back(metric_of(link, metric));
  if (without.size() > kManyHosts) return std::vector<double>(links.size(), median(all));
  if (without.size() <= 2) return {all.rbegin(), all.rend()};
  for (auto& [host, usual] : without) {
    std::vector<double> others;
    for (const LinkRate& link : links) {
      if (link.from != host && link.to != host) others.push_back(metric_of(link, metric));
    }
    usual = median(others.empty() ? all : others);
  }
  std::vector<double> usual;
  for (const LinkRate& link : links) {
    const auto [low, high] = std::minmax(without[link.from], without[link.to]);
    usual.push_back(metric == LinkMetric::kRate ? high : low);
  }
  return usual;
}

// Both directions of a pair have the same latency, so one of them stands for both.
bool counts(const LinkRate& link, LinkMetric metric) {
  return metric == LinkMetric::kRate || link.both_ways || link.from < link.to;
}

// The worst first.
std::vector<JudgedLink> bad_links(const std::vector<LinkRate>& links, LinkMetric metric) {
  const std::vector<double> usual = reference_values(links, metric);
  const bool rate = metric == LinkMetric::kRate;
  std::vector<JudgedLink> bad;
  for (std::size_t i = 0; i < links.size(); ++i) {
    const double value = metric_of(links[i], metric);
    const bool is_bad =
        rate ? value < kSlowRate * usual[i]
             : value > std::max(kLongLatency * usual[i], usual[i] + kMinExtraLatency);
    if (!is_bad || !counts(links[i], metric)) continue;
    const double goodness = rate ? value / usual[i] : usual[i] / value;
    const int tries = rate && goodness < kVerySlowRate ? kTriesOfAVeryBadLink : kTriesOfABadLink;
    bad.push_back({i, value, usual[i], goodness, links[i].tries >= tries});
  }
  std::ranges::stable_sort(
      bad, [](const JudgedLink& a, const JudgedLink& b) { return a.goodness < b.goodness; });
  return bad;
}

using HostSide = std::pair<std::string, Side>;

std::array<HostSide, 2> sides_of(const LinkRate& link, LinkMetric metric) {
  const bool directed = metric == LinkMetric::kRate && !link.both_ways;
  return {HostSide{link.from, directed ? Side::kSends : Side::kBoth},
          HostSide{link.to, directed ? Side::kReceives : Side::kBoth}};
}

// The faults of hosts come first.
std::vector<Fault> faults_of(const std::vector<LinkRate>& links, LinkMetric metric) {
  std::map<HostSide, std::size_t> measured;
  for (const LinkRate& link : links) {
    if (!counts(link, metric)) continue;
    for (const HostSide& side : sides_of(link, metric)) ++measured[side];
  }
  const std::vector<JudgedLink> bad = bad_links(links, metric);
  std::map<HostSide, std::vector<JudgedLink>> bad_of;
  for (const JudgedLink& link : bad) {
    for (const HostSide& side : sides_of(links[link.index], metric)) bad_of[side].push_back(link);
  }
  std::vector<Fault> faults;
  std::set<std::size_t> explained;
  for (const auto& [side, its] : bad_of) {
    if (its.size() < 2 || its.size() < measured[side]) continue;
    faults.push_back({side.first, side.second, its});
    for (const JudgedLink& link : its) explained.insert(link.index);
  }
  for (const JudgedLink& link : bad) {
    if (!explained.contains(link.index)) faults.push_back({"", Side::kBoth, {link}});
  }
  return faults;
}

bool is_certain(const Fault& fault) {
  return fault.links.size() >= kLinksOfABadHost ||
         std::ranges::all_of(fault.links, [](const JudgedLink& link) { return link.settled; });
}

std::string who_is_slow(const Fault& fault, const LinkRate& link) {
  if (fault.host.empty()) {
    return link.both_ways ? fmt::format("{} and {} exchange data", link.from, link.to)
                          : fmt::format("{} to {} sends", link.from, link.to);
  }
  if (fault.side == Side::kBoth) return fault.host + " exchanges data";
  return fault.host + (fault.side == Side::kSends ? " sends" : " receives");
}

Finding finding_of(const Fault& fault, const std::vector<LinkRate>& links, LinkMetric metric) {
  const JudgedLink& typical = fault.links[fault.links.size() / 2];
  const LinkRate& link = links[typical.index];
  Finding finding;
  if (fault.host.empty()) {
    finding.hosts = {link.from, link.to};
    finding.remedy =
        "look at the cables and switches between them and at what else uses these, or leave one "
        "of the two out";
  } else {
    finding.hosts = {fault.host};
    finding.remedy =
        "look at its cable, its switch port and what else uses its link, or leave the host out";
  }
  if (metric == LinkMetric::kRate) {
    finding.kind = "slow_link";
    finding.text = fmt::format("{} at {:.2g} of the others' rate ({} against {} Gbit/s)",
                               who_is_slow(fault, link), typical.goodness, gbps_text(typical.value),
                               gbps_text(typical.usual));
  } else {
    finding.kind = "long_latency";
    finding.text =
        fmt::format("a small message takes {} between {} and {}, and {} elsewhere",
                    human_time(typical.value), finding.hosts.front(),
                    fault.host.empty() ? link.to : "the others", human_time(typical.usual));
  }
  return finding;
}

}  // namespace

std::vector<std::size_t> doubtful_links(const std::vector<LinkRate>& links) {
  std::vector<std::size_t> doubtful;
  std::set<std::size_t> known;
  for (const LinkMetric metric : {LinkMetric::kRate, LinkMetric::kLatency}) {
    for (const Fault& fault : faults_of(links, metric)) {
      if (is_certain(fault)) continue;
      for (const JudgedLink& link : fault.links) {
        if (!link.settled && known.insert(link.index).second) doubtful.push_back(link.index);
      }
    }
  }
  return doubtful;
}

std::vector<Finding> link_findings(const std::vector<LinkRate>& links) {
  std::vector<Finding> findings;
  for (const LinkMetric metric : {LinkMetric::kRate, LinkMetric::kLatency}) {
    std::size_t single_links = 0;
    for (const Fault& fault : faults_of(links, metric)) {
      if (!is_certain(fault)) continue;
      if (fault.host.empty() && ++single_links > kMaxLinksNamed) continue;
      findings.push_back(finding_of(fault, links, metric));
    }
    if (single_links > kMaxLinksNamed) {
      findings.back().text +=
          fmt::format(", and {} more links are bad too", single_links - kMaxLinksNamed);
    }
  }
  return findings;
}

}  // namespace mergewise
