// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/connectivity_check.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/control/message.hpp"
#include "bench/distributed/net/interfaces.hpp"
#include "bench/distributed/net/tcp_probe.hpp"
#include "bench/runtime/backend/connectivity_findings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <set>

namespace mergewise {
namespace {

using detail::Descriptor;
using detail::Endpoint;
using detail::LocalAddress;
using detail::Reader;
using detail::TcpProbe;
using detail::Writer;

constexpr Nanoseconds kQuietWait = 3e9;

// What one rank has seen of the interfaces.
struct Routes {
  std::set<std::string> sending;
  std::set<std::string> receiving;
};

// One attempt to probe some pairs. A barrier follows each step, so that a late rank does not use up
// another rank's timeout, and each step waits only for the other host's kernel.
class Attempt {
 public:
  Attempt(ControlPlane& control, Nanoseconds limit, std::function<void(const std::string&)> tell)
      : control_(control), limit_(limit), tell_(std::move(tell)) {}

  // The failures of all ranks.
  std::vector<PathFailure> run(const RankPairs& pairs, Routes& routes) {
    connect(pairs);
    await(PathStep::kConnect);
    control_.barrier();
    for (auto& [peer, trial] : trials_) trial.send(Writer().number(control_.rank()).take());
    await(PathStep::kSmall);
    control_.barrier();
    accept(routes);
    for (auto& [peer, trial] : trials_) {
      routes.sending.insert(detail::sending_interface(trial.fd()));
      packets_[peer] = trial.send_full_packet();
    }
    await(PathStep::kLarge);
    return gather();
  }

  [[nodiscard]] const std::vector<std::string>& addresses() const { return addresses_; }

 private:
  void connect(const RankPairs& pairs) {
    const Endpoint own = detail::resolve(control_.local_address(), 0).front();
    listener_ = detail::listen_for_probes(own);
    if (!listener_) {
      const std::string error = detail::error_text(errno);
      throw BackendError(fmt::format("cannot listen on {}: {}", own.host(), error));
    }
    const int port = detail::local_endpoint(listener_.get()).port();
    std::vector<int> ports;
    for (const std::string& bytes :
         control_.all_gather(Writer().text(own.host()).number(port).take())) {
      Reader reader(bytes);
      addresses_.push_back(reader.text());
      ports.push_back(static_cast<int>(reader.number()));
    }
    const int rank = control_.rank();
    for (const auto& [one, other] : pairs) {
      if (one != rank && other != rank) continue;
      const int peer = one == rank ? other : one;
      const auto index = static_cast<std::size_t>(peer);
      const Endpoint its = detail::resolve(addresses_.at(index), ports.at(index)).front();
      // As in Gloo, the larger address connects, and from no particular address. The same routes
      // and firewall rules then apply to both.
      if (std::pair(own.bytes(), rank) < std::pair(its.bytes(), peer)) {
        callers_.insert(peer);
      } else if (own.family() == its.family()) {
        trials_.try_emplace(peer, its);
      } else {
        failures_.push_back({rank, peer, PathStep::kConnect, EAFNOSUPPORT});
      }
    }
  }

  // The rank number of every remaining caller has been acknowledged, so it can be read without
  // waiting.
  void accept(Routes& routes) {
    while (Descriptor socket = detail::accept_from(listener_.get())) {
      std::string number(sizeof(std::int64_t), '\0');
      if (recv(socket.get(), number.data(), number.size(), 0) != std::ssize(number)) continue;
      const auto peer = static_cast<int>(Reader(number).number());
      if (!callers_.contains(peer)) continue;
      routes.receiving.insert(detail::receiving_interface(socket.get()));
      trials_.try_emplace(peer, std::move(socket));
    }
  }

  // Afterwards only the trials that have passed are left.
  void await(PathStep step) {
    const auto open = [this] {
      return std::ranges::find_if(trials_, [](auto& entry) { return !entry.second.settled(); });
    };
    const auto done = [&] { return open() == trials_.end(); };
    if (!detail::await_probes(done, std::min(limit_, kQuietWait)) && limit_ > kQuietWait) {
      if (const auto silent = open(); tell_ && silent != trials_.end()) {
        const auto peer = static_cast<std::size_t>(silent->first);
        tell_(fmt::format("rank {} has no answer from rank {} on {} at {} yet, and keeps trying",
                          control_.rank(), peer, control_.hosts().at(peer), addresses_.at(peer)));
      }
      (void)detail::await_probes(done, limit_ - kQuietWait);
    }
    for (auto entry = trials_.begin(); entry != trials_.end();) {
      auto& [peer, trial] = *entry;
      if (trial.passed()) {
        ++entry;
        continue;
      }
      failures_.push_back({control_.rank(), peer, step, trial.error(), packets_[peer]});
      // It stays open, since its peer would take the reset for a failure of another kind.
      failed_.push_back(std::move(trial));
      entry = trials_.erase(entry);
    }
  }

  std::vector<PathFailure> gather() {
    Writer mine;
    mine.number(std::ssize(failures_));
    for (const PathFailure& one : failures_) {
      for (const int value : {one.from, one.to, static_cast<int>(one.step), one.error, one.packet})
        mine.number(value);
    }
    std::vector<PathFailure> all;
    for (const std::string& bytes : control_.all_gather(mine.take())) {
      Reader reader(bytes);
      const auto next = [&] { return static_cast<int>(reader.number()); };
      for (int left = next(); left > 0; --left)
        all.push_back({next(), next(), static_cast<PathStep>(next()), next(), next()});
    }
    return all;
  }

  ControlPlane& control_;
  Nanoseconds limit_;
  std::function<void(const std::string&)> tell_;
  Descriptor listener_;
  std::vector<std::string> addresses_;  // by rank
  std::set<int> callers_;
  std::map<int, TcpProbe> trials_;  // by peer
  std::map<int, int> packets_;
  std::vector<TcpProbe> failed_;
  std::vector<PathFailure> failures_;
};

std::pair<int, int> ordered(int one, int other) {
  return {std::min(one, other), std::max(one, other)};
}

std::vector<WrongInterface> own_wrong_interfaces(const std::string& address,
                                                 const NetworkOptions& network,
                                                 const Routes& routes) {
  const std::vector<LocalAddress> all = detail::local_addresses();
  const auto own = std::ranges::find_if(
      all, [&](const LocalAddress& one) { return one.endpoint.host() == address; });
  // An address on a loopback or dummy interface is meant to be routed over others.
  if (own == all.end() || !own->carries_traffic) return {};
  std::set<std::string> allowed{"", own->base_name()};
  if (!network.interface.empty()) {
    for (const LocalAddress& one : detail::matching_addresses(network.interface, all))
      allowed.insert(one.base_name());
  }
  const bool asked = !network.interface.empty() || !network.address.empty();
  std::vector<WrongInterface> wrong_interfaces;
  for (const std::string& taken : routes.sending) {
    if (!allowed.contains(taken))
      wrong_interfaces.push_back({"", own->base_name(), taken, false, asked});
  }
  if (!wrong_interfaces.empty()) return wrong_interfaces;
  // Only a second interface in the subnet is a mistake: tunnels and VRFs show up here too.
  for (const LocalAddress& one : all) {
    if (routes.receiving.contains(one.base_name()) && one.carries_traffic &&
        detail::common_bits(one.endpoint, own->endpoint) >= own->prefix &&
        allowed.insert(one.base_name()).second) {
      wrong_interfaces.push_back({"", own->base_name(), one.base_name(), true, asked});
    }
  }
  return wrong_interfaces;
}

std::vector<WrongInterface> gather_wrong_interfaces(ControlPlane& control,
                                                    const std::vector<WrongInterface>& own) {
  Writer mine;
  mine.number(std::ssize(own));
  for (const WrongInterface& one : own)
    mine.text(one.meant).text(one.taken).number(one.receives ? 1 : 0).number(one.asked ? 1 : 0);
  const std::vector<std::string> gathered = control.all_gather(mine.take());
  std::vector<WrongInterface> all;
  for (std::size_t rank = 0; rank < gathered.size(); ++rank) {
    Reader reader(gathered[rank]);
    for (auto left = reader.number(); left > 0; --left) {
      all.push_back({control.hosts().at(rank), reader.text(), reader.text(), reader.number() != 0,
                     reader.number() != 0});
    }
  }
  return all;
}

}  // namespace

RankPairs ring_pairs(int ranks) {
  RankPairs pairs;
  for (int rank = 0; rank < ranks; ++rank) pairs.emplace_back(rank, (rank + 1) % ranks);
  return pairs;
}

RankPairs all_pairs(int ranks) {
  RankPairs pairs;
  for (int rank = 0; rank < ranks; ++rank) {
    for (int other = 0; other < rank; ++other) pairs.emplace_back(other, rank);
  }
  return pairs;
}

Connectivity check_connectivity(ControlPlane& control, const NetworkOptions& network,
                                const RankPairs& pairs) {
  if (control.single_host() || network.connectivity_checked) return {};
  const auto host_of = [&](int rank) { return control.hosts().at(static_cast<std::size_t>(rank)); };
  std::set<std::pair<int, int>> needed;
  for (const auto& [one, other] : pairs) {
    if (host_of(one) != host_of(other)) needed.insert(ordered(one, other));
  }
  if (needed.empty()) return {};
  // The other ranks wait at most the timeout for a step, and both attempts fit into it.
  const Nanoseconds limit =
      std::min(network.timeout_ns / 2, std::max(10e9, network.timeout_ns / 5));
  Routes routes;
  Attempt first(control, limit, network.log);
  std::vector<PathFailure> failures = first.run({needed.begin(), needed.end()}, routes);
  if (!failures.empty()) {
    // A host or a link may have been away for a while. All have just answered, so they are back.
    needed.clear();
    for (const PathFailure& one : failures) needed.insert(ordered(one.from, one.to));
    const auto again = Attempt(control, limit / 2, {}).run({needed.begin(), needed.end()}, routes);
    needed.clear();
    for (const PathFailure& one : again) needed.insert(ordered(one.from, one.to));
    std::erase_if(failures, [&](const PathFailure& one) {
      return !needed.contains(ordered(one.from, one.to));
    });
  }
  routes.sending.erase("");
  const std::vector<WrongInterface> wrong_interfaces =
      own_wrong_interfaces(control.local_address(), network, routes);
  Connectivity connectivity{
      {routes.sending.begin(), routes.sending.end()},
      failure_findings(failures, control.hosts(), first.addresses()),
      wrong_interface_findings(gather_wrong_interfaces(control, wrong_interfaces))};
  std::ranges::stable_partition(connectivity.interfaces, [&](const auto& name) {
    return !wrong_interfaces.empty() && name == wrong_interfaces.front().taken;
  });
  return connectivity;
}

}  // namespace mergewise
