// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/link_survey.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/measure/cluster_check/group_control_plane.hpp"
#include "bench/measure/cluster_check/network_checks.hpp"
#include "bench/measure/cluster_check/slow_links.hpp"
#include "bench/result/untimed.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <map>
#include <memory>

namespace mergewise {
namespace {

constexpr double kPartForRounds = 0.75;
// This many doubtful links are measured interleaved, which spreads each one's tries over more time.
constexpr std::size_t kInterleavedRetries = 4;
constexpr Bytes kLargestBetweenNeighbours = Bytes{16} << 20;
constexpr Nanoseconds kTimeForNeighbours = 15e9;

// Keeps the best measurement of each link.
class BestLinkRates {
 public:
  explicit BestLinkRates(const std::vector<std::string>& hosts) : hosts_(hosts) {}

  void add(const Round& round, const std::vector<PairTimes>& times) {
    for (std::size_t i = 0; i < round.size(); ++i) {
      const auto [a, b] = round[i];
      const bool both_ways = times.at(i).reverse_gbps == 0;
      keep(a, b, times[i].forward_gbps, times[i].latency_ns, both_ways);
      if (!both_ways) keep(b, a, times[i].reverse_gbps, times[i].latency_ns, false);
    }
  }
  [[nodiscard]] const std::vector<LinkRate>& links() const { return links_; }
  [[nodiscard]] HostPair pair_of(std::size_t link) const { return pairs_.at(link); }

 private:
  void keep(std::size_t from, std::size_t to, double gbps, Nanoseconds latency, bool both_ways) {
    const auto [found, is_new] = index_.emplace(std::pair{from, to}, links_.size());
    if (is_new) {
      links_.push_back({hosts_.at(from), hosts_.at(to), gbps, latency, both_ways, 1});
      pairs_.emplace_back(std::min(from, to), std::max(from, to));
      return;
    }
    LinkRate& link = links_[found->second];
    link.gbps = std::max(link.gbps, gbps);
    link.latency_ns = std::min(link.latency_ns, latency);
    ++link.tries;
  }

  const std::vector<std::string>& hosts_;
  std::vector<LinkRate> links_;
  std::vector<HostPair> pairs_;
  std::map<std::pair<std::size_t, std::size_t>, std::size_t> index_;
};

Finding unsettled_finding(const std::vector<LinkRate>& links,
                          const std::vector<std::size_t>& doubtful) {
  const LinkRate& worst = links[doubtful.front()];
  return {"not_measured",
          false,
          {worst.from, worst.to},
          fmt::format("there was no time to recheck {} that looked bad, the worst being {} to {} "
                      "({} Gbit/s, {})",
                      counted(static_cast<std::int64_t>(doubtful.size()), "link"), worst.from,
                      worst.to, gbps_text(worst.gbps), human_time(worst.latency_ns)),
          "run mergewise check on the same --device, if need be with a larger --budget"};
}

// What a rank tells rank 0 after a round.
struct RoundReport {
  PairTimes times;
  double spent = 0;
};

// One rank's part in the rounds of a survey.
class RoundRunner {
 public:
  RoundRunner(ControlPlane& control, Backend& backend, const NetworkOptions& network,
              const HostList& hosts, const SurveyLimits& limits)
      : control_(control), backend_(backend), network_(network), hosts_(hosts), limits_(limits) {
    network_.connectivity_checked = true;
  }

  RoundTimes run(const Round& round) {
    const std::string scope = control_.numbered("pairs");
    // The connection is closed only when the peer is done too, and before its control plane.
    std::unique_ptr<ControlPlane> plane;
    Connection connection;
    RoundReport mine;
    control_.set_phase("probing links");
    for (const auto& [a, b] : round) {
      const int first = hosts_.first_rank[a];
      const int second = hosts_.first_rank[b];
      if (control_.rank() != first && control_.rank() != second) continue;
      const std::string between = fmt::format("{} and {}", hosts_.names[a], hosts_.names[b]);
      plane = make_group_control_plane(control_, std::array{first, second},
                                       fmt::format("{}/{}", scope, first));
      try {
        connection = backend_.connect(*plane, 2, network_, std::nullopt);
        mine.times = probe_pair(backend_.device(), *connection.communicator(), limits_.largest);
      } catch (const BackendError& error) {
        throw BackendError(
            fmt::format("the probe between {}, which calls them ranks 0 and 1, failed: {}", between,
                        error.what()));
      }
    }
    mine.spent =
        limits_.stop_requested() ? 1 : static_cast<double>(now() - begin_) / limits_.time_ns;
    return gather(round, mine);
  }

 private:
  RoundTimes gather(const Round& round, const RoundReport& mine) {
    // Every rank gets the report of each pair, and then one with the most time that any has spent.
    const auto on_rank0 = [&](const std::vector<std::string>& all) {
      const auto report_of = [](const std::string& bytes) {
        return from_bytes<RoundReport>(bytes).at(0);
      };
      std::vector<RoundReport> reports;
      for (const HostPair& pair : round)
        reports.push_back(
            report_of(all.at(static_cast<std::size_t>(hosts_.first_rank[pair.first]))));
      RoundReport& slowest = reports.emplace_back();
      for (const std::string& bytes : all)
        slowest.spent = std::max(slowest.spent, report_of(bytes).spent);
      return to_bytes(reports);
    };
    const auto reports = from_bytes<RoundReport>(
        control_.combine(to_bytes(std::vector<RoundReport>{mine}), on_rank0));
    RoundTimes times;
    for (std::size_t i = 0; i < round.size(); ++i) times.pairs.push_back(reports.at(i).times);
    times.spent = reports.back().spent;
    return times;
  }

  ControlPlane& control_;
  Backend& backend_;
  NetworkOptions network_;
  const HostList& hosts_;
  const SurveyLimits& limits_;
  Stamp begin_ = now();
};

}  // namespace

LinkSurvey survey_links(const std::vector<std::string>& hosts, const std::vector<Round>& rounds,
                        const std::function<RoundTimes(const Round&)>& measure) {
  BestLinkRates best(hosts);
  double spent = 0;
  const auto run = [&](const Round& round) {
    const RoundTimes times = measure(round);
    best.add(round, times.pairs);
    spent = times.spent;
  };
  std::size_t done = 0;
  while (done < rounds.size() && spent < kPartForRounds) run(rounds[done++]);
  std::vector<std::size_t> doubtful = doubtful_links(best.links());
  while (!doubtful.empty() && spent < 1) {
    doubtful.resize(std::min(doubtful.size(), kInterleavedRetries));
    const auto least_tried = std::ranges::min_element(doubtful, [&](std::size_t a, std::size_t b) {
      return best.links()[a].tries < best.links()[b].tries;
    });
    run({best.pair_of(*least_tried)});
    doubtful = doubtful_links(best.links());
  }
  LinkSurvey survey{best.links(), link_findings(best.links())};
  if (!doubtful.empty()) survey.findings.push_back(unsettled_finding(survey.links, doubtful));
  if (done < rounds.size()) {
    survey.findings.push_back(
        {"not_measured",
         false,
         {},
         fmt::format("there was time for only {} of {} rounds of probing links", done,
                     rounds.size()),
         "run mergewise check on the same --device, if need be with a larger --budget"});
  }
  return survey;
}

LinkSurvey survey_links(ControlPlane& control, Backend& backend, const NetworkOptions& network,
                        const HostList& hosts, const std::vector<Round>& rounds,
                        const SurveyLimits& limits) {
  RoundRunner runner(control, backend, network, hosts, limits);
  return survey_links(hosts.names, rounds, [&](const Round& round) { return runner.run(round); });
}

LinkSurvey survey_neighbours(ControlPlane& control, Backend& backend, const NetworkOptions& network,
                             const HostList& hosts, const Connection& ring, Nanoseconds budget_ns,
                             const std::function<bool()>& stop_requested) {
  if (hosts.names.size() < 2) return {};
  LinkSurvey survey;
  // Ranks outside the ring do not know how it is connected.
  if (from_rank0<char>(control, ring.link != nullptr || why_untimed(ring.flags) ? 1 : 0) == 0) {
    const Nanoseconds time_ns =
        budget_ns > 0 ? std::min(budget_ns / 10, kTimeForNeighbours) : kTimeForNeighbours;
    survey = survey_links(control, backend, network, hosts, neighbour_pairs(hosts.of_rank),
                          {kLargestBetweenNeighbours, time_ns, stop_requested});
  }
  // This comes last, because NCCL may connect a channel only when it is first used.
  const auto transports = gather_transports(control, backend);
  if (control.rank() != 0) return {};
  for (const auto& known :
       {missing_gpu_direct(transports, hosts), socket_fallback(transports, hosts), ring.findings})
    survey.findings.insert_range(survey.findings.begin(), known);
  return survey;
}

}  // namespace mergewise
