// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/run/trace_matches.hpp"

#include <algorithm>
#include <limits>
#include <map>
#include <numeric>
#include <string_view>
#include <tuple>
#include <unordered_map>

namespace mergewise {

namespace {

using WireTimes = std::unordered_map<const TracedCollective*, TimeRange>;

/// The rank that comes last does not wait. With Gloo, a rank can be done while its data is still on
/// the way, and then waits for that transfer in its next collective.
void add_wire_times(const TracedRun& run, const MatchedCollective& match, WireTimes& wires) {
  constexpr Nanoseconds kLongest = std::numeric_limits<Nanoseconds>::max();
  Nanoseconds shortest = kLongest;
  TimeRange last{-kLongest, -kLongest};
  for (const auto& [rank, traced] : match.members) {
    shortest = std::min(shortest, traced->end - traced->start);
    last = {std::max(last.first, traced->start - run.offsets[rank]),
            std::max(last.second, traced->end - run.offsets[rank])};
  }
  const bool uneven =
      run.ranks.front().gloo && !match.bucket && !match.is_guess() && !run.unmatched;
  for (const auto& [rank, traced] : match.members) {
    wires[traced] = uneven
                        ? TimeRange{last.first + run.offsets[rank], last.second + run.offsets[rank]}
                        : TimeRange{traced->end - shortest, traced->end};
  }
}

}  // namespace

StepMatches match_collectives(const TracedRun& run, std::size_t step) {
  using Series = std::tuple<bool, std::string_view, std::string_view>;  // bucket, group, name
  std::map<Series, std::map<std::size_t, std::vector<const TracedCollective*>>> launched;
  for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
    const TracedStep& traced = run.ranks[rank].steps[step];
    for (const TracedCollective& one : traced.buckets) {
      launched[{true, one.group, one.name}][rank].push_back(&one);
    }
    for (const TracedCollective& one : traced.others) {
      if (one.is_message() || (run.is_pipeline() && one.unknown_peers)) continue;
      launched[{false, one.group, one.name}][rank].push_back(&one);
    }
  }
  StepMatches matches;
  for (const auto& [series, by_rank] : launched) {
    const std::size_t count = by_rank.begin()->second.size();
    const auto differs = [&](const auto& of_rank) { return of_rank.second.size() != count; };
    const std::int64_t size = by_rank.begin()->second.front()->group_size;
    const bool lacks_rank = std::get<1>(series).empty()
                                ? by_rank.size() < run.ranks.size()
                                : run.has_all_ranks() && std::ssize(by_rank) < size;
    if (lacks_rank || std::ranges::any_of(by_rank, differs)) {
      matches.complete = matches.complete && by_rank.begin()->second.front()->unknown_peers;
      continue;
    }
    for (std::size_t i = 0; i < count; ++i) {
      MatchedCollective& match = matches.collectives.emplace_back();
      match.bucket = std::get<0>(series);
      for (const auto& [rank, list] : by_rank) match.members.push_back({rank, list[i]});
    }
  }
  return matches;
}

void find_wire_times(TracedRun& run) {
  for (std::size_t step = 0; step < run.step_count(); ++step) {
    WireTimes wires;
    for (const MatchedCollective& match : match_collectives(run, step).collectives)
      add_wire_times(run, match, wires);
    std::map<std::pair<std::string_view, Bytes>, std::vector<TracedCollective*>> messages;
    for (RankTrace& rank : run.ranks) {
      for (auto* list : {&rank.steps[step].buckets, &rank.steps[step].others}) {
        for (TracedCollective& one : *list) {
          if (wires.contains(&one)) one.wire = wires[&one];
          if (one.is_message()) messages[{one.group, one.bytes}].push_back(&one);
        }
      }
    }
    // The shortest message of a size found its peer ready.
    for (const auto& [kind, alike] : messages) {
      Nanoseconds shortest = alike[0]->end - alike[0]->start;
      for (const TracedCollective* one : alike)
        shortest = std::min(shortest, one->end - one->start);
      for (TracedCollective* one : alike) one->wire.first = one->end - shortest;
    }
  }
}

/// Ranks that share gradients, parameters or activations in a group are of one stage. Norms span
/// the stages, and tied embeddings join the first stage, which sends first, with the last.
std::vector<std::vector<std::size_t>> stages_of(const TracedRun& run) {
  std::vector<std::size_t> parent(run.ranks.size());
  std::ranges::iota(parent, std::size_t{0});
  if (!run.is_pipeline() || run.step_count() == 0) return {parent};
  const auto root_of = [&](std::size_t rank) {
    while (parent[rank] != rank) rank = parent[rank] = parent[parent[rank]];
    return rank;
  };
  for (const MatchedCollective& match : match_collectives(run, run.step_count() - 1).collectives) {
    const MatchedCollective::Member& first = match.members[0];
    const auto differs = [&](const auto& one) {
      return run.ranks[one.rank].sends_first != run.ranks[first.rank].sends_first;
    };
    if (first.traced->is_tiny() || first.traced->group_size == run.world_size ||
        std::ranges::any_of(match.members, differs))
      continue;
    for (const auto& member : match.members) {
      const auto [low, high] = std::minmax({root_of(first.rank), root_of(member.rank)});
      parent[high] = low;
    }
  }
  std::vector<std::vector<std::size_t>> stages(parent.size());
  for (std::size_t rank = 0; rank < parent.size(); ++rank) stages[root_of(rank)].push_back(rank);
  std::erase_if(stages, [](const auto& stage) { return stage.empty(); });
  return stages;
}

}  // namespace mergewise
