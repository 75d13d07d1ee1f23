// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/net/address_choice.hpp"

#include "bench/distributed/net/interfaces.hpp"

#include <algorithm>
#include <tuple>

namespace mergewise::detail {
namespace {

// The members are compared in this order of priority.
struct Proximity {
  bool same_family = false;
  bool same_subnet = false;
  bool same_entry = false;  // Networks with a subnet for each rack have only this in common.
  int bits = 0;

  [[nodiscard]] auto key() const { return std::tie(same_family, same_subnet, same_entry, bits); }
};

Proximity proximity(const Offer& lead, const Offer& offer) {
  const int bits = common_bits(resolve(lead.address, 0).front(), resolve(offer.address, 0).front());
  if (bits < 0) return {};
  const bool same_subnet = bits >= std::min(lead.prefix, offer.prefix);
  return {true, same_subnet, lead.entry == offer.entry, same_subnet ? 0 : bits};
}

}  // namespace

std::vector<std::size_t> choose_offers(const std::vector<std::vector<Offer>>& offers) {
  std::vector<std::size_t> best;
  std::tuple<int, int, int> best_score;
  for (std::size_t index = 0; index < offers.front().size(); ++index) {
    const Offer& lead = offers.front()[index];
    std::vector<std::size_t> choice{index};
    int on_network = 0;
    int in_subnet = 0;
    for (std::size_t other = 1; other < offers.size(); ++other) {
      std::vector<Proximity> all;
      for (const Offer& offer : offers[other]) all.push_back(proximity(lead, offer));
      const auto nearest = std::ranges::max_element(
          all, [](const Proximity& a, const Proximity& b) { return a.key() < b.key(); });
      choice.push_back(static_cast<std::size_t>(nearest - all.begin()));
      if (nearest->same_subnet || nearest->same_entry) ++on_network;
      if (nearest->same_subnet) ++in_subnet;
    }
    const std::tuple score{on_network, -lead.entry, in_subnet};
    if (!best.empty() && score <= best_score) continue;
    best = choice;
    best_score = score;
  }
  return best;
}

}  // namespace mergewise::detail
