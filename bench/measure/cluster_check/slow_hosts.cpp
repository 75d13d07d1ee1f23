// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/slow_hosts.hpp"

#include "bench/core/median.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {
namespace {

constexpr std::size_t kTries = 3;

// Returns the hosts without a passing pair.
std::set<std::size_t> suspects_of(const std::vector<Bandwidth>& pairs) {
  std::set<std::size_t> suspects;
  for (const Bandwidth& pair : pairs) suspects.insert_range(pair.test.hosts);
  for (const Bandwidth& pair : pairs) {
    if (pair.fails()) continue;
    for (const std::size_t host : pair.test.hosts) suspects.erase(host);
  }
  return suspects;
}

bool is_slow_without_suspect(const Bandwidth& pair, const std::set<std::size_t>& suspects) {
  return pair.fails() && !suspects.contains(pair.test.hosts[0]) &&
         !suspects.contains(pair.test.hosts[1]);
}

class PairComparison {
 public:
  PairComparison(const HostList& hosts, const BusTester& tester) : tester_(tester) {
    for (const Round& neighbours : neighbour_pairs(hosts.of_rank)) {
      for (const auto& [a, b] : neighbours) pairs_.push_back(pair_of(a, b));
      tester.measure(std::span(pairs_).last(neighbours.size()));
    }
  }

  std::vector<Bandwidth> run() {
    if (pairs_.size() < 2) return pairs_;
    best_ = std::ranges::max(pairs_, {}, [](const Bandwidth& pair) { return pair.best.gb_per_s; });
    lowest_of_best_ = best_.best.gb_per_s;
    for (Bandwidth& pair : pairs_) judge(pair);
    for (std::size_t attempt = 0; attempt < kTries; ++attempt) {
      for (const std::size_t host : suspects_of(pairs_)) {
        if (tester_.has_time()) meet_best_pair(host, attempt);
      }
      const std::set<std::size_t> suspects = suspects_of(pairs_);
      for (Bandwidth& pair : pairs_) {
        if (is_slow_without_suspect(pair, suspects) && tester_.has_time()) run_alone(pair);
      }
      const bool is_last = attempt + 1 == kTries;
      if (is_last || std::ranges::none_of(pairs_, &Bandwidth::fails) || !tester_.has_time()) break;
      repeat_best_pair();
    }
    return pairs_;
  }

 private:
  // An all-gather is a ring through every adapter. An all-reduce on two hosts may be a tree, which
  // hides a slow link.
  [[nodiscard]] Bandwidth pair_of(std::size_t a, std::size_t b) const {
    return {.test = tester_.test(Collective::kAllGather, {std::min(a, b), std::max(a, b)})};
  }

  // Among noisy rates the highest is a lucky one, so the best pair's lowest sets the limit.
  void judge(Bandwidth& pair) const {
    pair.basis = Bandwidth::Basis::kBestPair;
    pair.expected_gb_per_s = best_.best.gb_per_s;
    pair.needed_share =
        std::max(kShareOfEqualTest * lowest_of_best_ / best_.best.gb_per_s, kShareOfOtherRate);
  }

  void repeat_best_pair() {
    lowest_of_best_ = std::min(lowest_of_best_, tester_.run({best_.test}).at(0).gb_per_s);
    for (Bandwidth& pair : pairs_) judge(pair);
  }

  void run_alone(Bandwidth& pair) const {
    tester_.measure(pair);
    pair.is_confirmed = true;
  }

  // A healthy host between two slow ones fails with both. A host that has passed tells them apart.
  void meet_best_pair(std::size_t host, std::size_t attempt) {
    Bandwidth meeting = pair_of(host, best_.test.hosts[attempt % 2]);
    judge(meeting);
    const auto known = std::ranges::find(pairs_, meeting.test.hosts,
                                         [](const Bandwidth& pair) { return pair.test.hosts; });
    run_alone(known != pairs_.end() ? *known : pairs_.emplace_back(std::move(meeting)));
  }

  const BusTester& tester_;
  std::vector<Bandwidth> pairs_;
  Bandwidth best_;
  double lowest_of_best_ = 0;  // in GB/s
};

std::string shortfall(const Bandwidth& pair) {
  return fmt::format("{:.0f} % of the best pair's bus bandwidth ({} against {} GB/s)",
                     pair.whole_percent(), gbps_text(pair.best.gb_per_s),
                     gbps_text(pair.expected_gb_per_s));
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

// Returns the host's fastest pair that ran alone, or null.
const Bandwidth* best_meeting(std::size_t host, const std::vector<Bandwidth>& pairs) {
  const Bandwidth* best = nullptr;
  for (const Bandwidth& pair : pairs) {
    const bool is_meeting = pair.is_confirmed && std::ranges::contains(pair.test.hosts, host);
    if (is_meeting && (best == nullptr || pair.share() > best->share())) best = &pair;
  }
  return best;
}

}  // namespace

std::vector<Bandwidth> compare_pairs(const HostList& hosts, const BusTester& tester) {
  return PairComparison(hosts, tester).run();
}

std::vector<Finding> slow_host_findings(const std::vector<Bandwidth>& pairs, const HostList& hosts,
                                        const std::vector<AdapterRate>& adapters) {
  const std::set<std::size_t> suspects = suspects_of(pairs);
  std::vector<Finding> findings;
  std::set<std::string> unconfirmed;
  for (const std::size_t host : suspects) {
    const Bandwidth* const meeting = best_meeting(host, pairs);
    if (meeting == nullptr) {
      unconfirmed.insert(hosts.names[host]);
      continue;
    }
    findings.push_back(
        {.kind = "slow_host",
         .hosts = {hosts.names[host]},
         .text = fmt::format("{} reaches {}{}", hosts.names[host], shortfall(*meeting),
                             slowest_adapter(host, hosts, adapters)),
         .remedy = "look at its cable, its switch port and its PCIe link, or leave the host out"});
  }
  for (const Bandwidth& pair : pairs) {
    if (!is_slow_without_suspect(pair, suspects)) continue;
    const std::vector names{hosts.names[pair.test.hosts[0]], hosts.names[pair.test.hosts[1]]};
    if (!pair.is_confirmed) {
      unconfirmed.insert_range(names);
      continue;
    }
    findings.push_back({.kind = "slow_pair",
                        .must_fix = pair.share() < kShareOfOtherRate,
                        .hosts = names,
                        .text = fmt::format("{} reach {}, but each is fast with another host",
                                            join_names(names), shortfall(pair)),
                        .remedy = "look at the cables and switches between them"});
  }
  if (unconfirmed.empty()) return findings;
  const std::vector<std::string> names(std::from_range, unconfirmed);
  findings.push_back(
      {.kind = "not_measured",
       .must_fix = false,
       .hosts = names,
       .text = fmt::format("there was no time to test {} again, whose pairs were slow",
                           join_names(names)),
       .remedy = "check with a larger --budget"});
  return findings;
}

}  // namespace mergewise
