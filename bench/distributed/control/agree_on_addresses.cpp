// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/agree_on_addresses.hpp"

#include "bench/distributed/control/message.hpp"
#include "bench/distributed/net/address_choice.hpp"
#include "bench/distributed/net/tcp_probe.hpp"

#include <algorithm>
#include <list>
#include <map>

namespace mergewise::detail {
namespace {

constexpr Nanoseconds kMaxProbeWait = 5e9;
// Once one address has answered, the others get the same time again plus this grace period.
constexpr Nanoseconds kGrace = 0.3e9;

// Returns the rank that probes this rank's addresses, which is the next rank on another host.
std::size_t tester_of(std::size_t rank, const std::vector<std::string>& hosts) {
  for (std::size_t step = 1; step < hosts.size(); ++step) {
    const std::size_t other = (rank + step) % hosts.size();
    if (hosts[other] != hosts[rank]) return other;
  }
  return rank;
}

std::string offers_key(std::size_t rank) { return "offers/" + std::to_string(rank); }

// Probes the offers of the ranks that this rank tests.
Probes try_offers(ControlPlane& control, Nanoseconds limit) {
  std::map<std::size_t, std::list<TcpProbe>> probes;
  for (std::size_t rank = 0; rank < control.hosts().size(); ++rank) {
    if (tester_of(rank, control.hosts()) != static_cast<std::size_t>(control.rank())) continue;
    const Offers its = Offers::decode(control.get(offers_key(rank)));
    if (its.offers.size() < 2) continue;
    for (std::size_t i = 0; i < its.offers.size(); ++i)
      probes[rank].emplace_back(resolve(its.offers[i].address, its.ports[i]).front());
  }
  const auto each_has = [&](bool one_is_enough) {
    return std::ranges::all_of(probes, [&](auto& of_rank) {
      std::list<TcpProbe>& its = of_rank.second;
      return std::ranges::all_of(its, std::mem_fn(&TcpProbe::settled)) ||
             (one_is_enough && std::ranges::any_of(its, std::mem_fn(&TcpProbe::passed)));
    });
  };
  const Stamp begin = now();
  if (await_probes([&] { return each_has(true); }, limit)) {
    const Nanoseconds more = static_cast<Nanoseconds>(now() - begin) + kGrace;
    (void)await_probes([&] { return each_has(false); }, std::min(more, limit));
  }
  Probes found;
  for (auto& [rank, its] : probes) {
    for (TcpProbe& probe : its) found.marks[rank] += probe.passed() ? '+' : '-';
  }
  return found;
}

// Returns the chosen address of each rank, encoded. `found` has the encoded Probes of each rank.
std::string choose_addresses(const std::vector<Offers>& all,
                             const std::vector<std::string>& found) {
  std::vector<std::vector<Offer>> offers;
  for (const Offers& its : all) offers.push_back(its.offers);
  for (const std::string& bytes : found) {
    const Probes probes = Probes::decode(bytes, all);
    for (const auto& [rank, marks] : probes.marks) {
      std::vector<Offer> reached;
      for (std::size_t i = 0; i < marks.size(); ++i) {
        if (marks[i] == '+') reached.push_back(all[rank].offers[i]);
      }
      if (!reached.empty()) offers[rank] = reached;
    }
  }
  const auto chosen = choose_offers(offers);
  Writer addresses;
  for (std::size_t rank = 0; rank < offers.size(); ++rank)
    addresses.text(offers[rank][chosen[rank]].address);
  return addresses.take();
}

}  // namespace

std::string agree_on_addresses(ControlPlane& control, const std::vector<LocalAddress>& own,
                               Nanoseconds timeout_ns) {
  std::vector<LocalAddress> usable = own;
  std::erase_if(usable, [](const LocalAddress& one) { return one.endpoint.loopback(); });
  if (usable.empty()) usable.push_back({"", resolve(control.local_address(), 0).front()});
  usable.resize(std::min(usable.size(), Offers::kMost));
  std::vector<Descriptor> listeners;
  Offers mine;
  for (const LocalAddress& one : usable) {
    const Descriptor& listener = listeners.emplace_back(listen_for_probes(one.endpoint));
    // An address that does not come from an interface has no subnet.
    const auto bits = one.label.empty() ? 8 * std::ssize(one.endpoint.bytes()) : one.prefix;
    mine.offers.push_back({one.endpoint.host(), static_cast<int>(bits), one.entry});
    mine.ports.push_back(listener ? local_endpoint(listener.get()).port() : 0);
  }
  control.set(offers_key(static_cast<std::size_t>(control.rank())), mine.encode());
  std::vector<Offers> all;
  for (const std::string& bytes : control.gather(mine.encode()))
    all.push_back(Offers::decode(bytes));
  const Nanoseconds limit = std::min(timeout_ns / 4, kMaxProbeWait);
  const std::string addresses =
      control.combine(try_offers(control, limit).encode(),
                      [&](const auto& found) { return choose_addresses(all, found); });
  Reader reader(addresses);
  for (int rank = 0; rank < control.rank(); ++rank) reader.text();
  return reader.text();
}

}  // namespace mergewise::detail
