// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/placement.hpp"

#include "bench/core/text.hpp"
#include "bench/distributed/control/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

namespace mergewise {

std::vector<int> placed_order(const std::vector<std::string>& hosts, int count,
                              Placement placement) {
  struct Seen {
    int host;  // Hosts are numbered as they first appear.
    int ranks;
  };
  std::map<std::string, Seen> seen;
  std::vector<std::pair<int, int>> keys;
  for (const std::string& host : hosts) {
    Seen& here = seen.try_emplace(host, Seen{static_cast<int>(seen.size()), 0}).first->second;
    const int turn = here.ranks++;
    keys.push_back(placement == Placement::kSpread ? std::pair{turn, here.host}
                                                   : std::pair{here.host, turn});
  }
  std::vector<int> order(hosts.size());
  std::ranges::iota(order, 0);
  std::ranges::sort(order, [&](int a, int b) { return keys[a] < keys[b]; });
  std::sort(order.begin(), order.begin() + count);
  std::sort(order.begin() + count, order.end());
  return order;
}

std::string hosts_text(const std::vector<std::string>& hosts) {
  constexpr std::size_t kMaxNamed = 8;
  std::vector<std::string> names;
  std::map<std::string, int> ranks;
  for (const std::string& host : hosts) {
    if (ranks[host]++ == 0) names.push_back(host);
  }
  const std::size_t count = names.size();
  names.resize(std::min(count, kMaxNamed));
  if (count > 1 && count < hosts.size()) {
    for (std::string& name : names) name += fmt::format(" ({})", ranks[name]);
  }
  return join(names) + (count > kMaxNamed ? fmt::format(" and {} more", count - kMaxNamed) : "");
}

PlacedRanks::PlacedRanks(ControlPlane& all, Placement placement)
    : all_(all), placement_(placement), chosen_(all.size()), rank_(all.rank()) {
  const detail::HostInfo here = detail::this_host();
  machines_ = all.all_gather(here.boot_id);
  places_ =
      all.all_gather(fmt::format("{} {} {}", here.boot_id, here.network_namespace, here.name));
  choose(chosen_);
}

void PlacedRanks::choose(int count) {
  chosen_ = count;
  order_ = placed_order(places_, count, placement_);
  rank_ = static_cast<int>(std::ranges::find(order_, all_.rank()) - order_.begin());
  hosts_ = reordered(all_.hosts());
}

std::vector<std::string> PlacedRanks::chosen_hosts() const {
  return {hosts_.begin(), hosts_.begin() + chosen_};
}

std::vector<std::string> PlacedRanks::chosen_places() const {
  const std::vector<std::string> placed = reordered(places_);
  return {placed.begin(), placed.begin() + chosen_};
}

bool PlacedRanks::chosen_share_a_host() const {
  return std::all_of(order_.begin(), order_.begin() + chosen_,
                     [&](int rank) { return places_[rank] == places_[0]; });
}

int PlacedRanks::chosen_on_this_machine() const {
  const std::string& mine = machines_[all_.rank()];
  return static_cast<int>(std::count_if(order_.begin(), order_.begin() + chosen_,
                                        [&](int rank) { return machines_[rank] == mine; }));
}

std::vector<std::string> PlacedRanks::gather(std::string_view mine) {
  std::vector<std::string> all = all_.gather(mine);
  if (rank_ != 0) return {};
  return reordered(std::move(all));
}

std::vector<std::string> PlacedRanks::all_gather(std::string_view mine) {
  return reordered(all_.all_gather(mine));
}

std::vector<std::string> PlacedRanks::reordered(std::vector<std::string> by_launcher) const {
  std::vector<std::string> placed;
  for (const int rank : order_) placed.push_back(std::move(by_launcher[rank]));
  return placed;
}

}  // namespace mergewise
