// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/probe_rounds.hpp"

#include "bench/stats/random.hpp"

#include <algorithm>
#include <numeric>
#include <set>

namespace mergewise {
namespace {

std::vector<std::size_t> shuffled_numbers(std::size_t count, SplitMix64& random) {
  std::vector<std::size_t> numbers(count);
  std::ranges::iota(numbers, std::size_t{0});
  shuffle(numbers, random);
  return numbers;
}

}  // namespace

// This is the circle method of tournaments: one seat stays, and the others move on by one in each
// round. Where the hosts are odd, one seat is empty, and who faces it rests.
std::vector<Round> all_host_pairs(std::size_t hosts) {
  if (hosts < 2) return {};
  const std::size_t seats = hosts + hosts % 2;
  const std::size_t moving = seats - 1;
  SplitMix64 random(hosts);
  const std::vector<std::size_t> seated = shuffled_numbers(seats, random);
  std::vector<std::size_t> turns = shuffled_numbers(moving, random);
  turns.resize(std::min(moving, kMaxRounds));
  std::vector<Round> rounds;
  for (const std::size_t turn : turns) {
    Round& round = rounds.emplace_back();
    for (std::size_t step = 0; step < seats / 2; ++step) {
      const std::size_t a = seated[(turn + step) % moving];
      const std::size_t b = seated[step == 0 ? moving : (turn + moving - step) % moving];
      if (a < hosts && b < hosts) round.emplace_back(std::min(a, b), std::max(a, b));
    }
  }
  return rounds;
}

std::vector<Round> neighbour_pairs(const std::vector<std::size_t>& host_of_rank) {
  std::set<HostPair> known;
  std::vector<Round> rounds;
  std::vector<std::set<std::size_t>> busy;
  for (std::size_t rank = 0; rank < host_of_rank.size(); ++rank) {
    const std::size_t a = host_of_rank[rank];
    const std::size_t b = host_of_rank[(rank + 1) % host_of_rank.size()];
    const HostPair pair = std::minmax(a, b);
    if (a == b || !known.insert(pair).second) continue;
    std::size_t round = 0;
    while (round < busy.size() && (busy[round].contains(a) || busy[round].contains(b))) ++round;
    if (round == rounds.size()) {
      rounds.emplace_back();
      busy.emplace_back();
    }
    rounds[round].push_back(pair);
    busy[round].insert({a, b});
  }
  return rounds;
}

}  // namespace mergewise
