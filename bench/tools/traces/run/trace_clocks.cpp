// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/run/trace_clocks.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/tools/traces/run/trace_matches.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>

namespace mergewise {
namespace {

/// The same collective, as two ranks recorded it.
using SameCollective = std::pair<const TracedCollective*, const TracedCollective*>;

/// The collectives that two ranks share.
struct SharedCollectives {
  std::vector<SameCollective> buckets;
  std::vector<SameCollective> others;
};

/// The root of a collective, such as a broadcast, can finish before the other ranks begin.
bool has_root(const std::string& name) {
  return name == "broadcast" || name == "reduce" || name == "gather" || name == "scatter";
}

/// Links each rank with the first rank of each of its groups, and that one with it.
std::vector<std::map<std::size_t, SharedCollectives>> shared_collectives(const TracedRun& run) {
  std::vector<std::map<std::size_t, SharedCollectives>> shared(run.ranks.size());
  for (std::size_t step = 0; step < run.step_count(); ++step) {
    for (const MatchedCollective& match : match_collectives(run, step).collectives) {
      if (match.is_guess()) continue;
      const auto& first = match.members.front();
      const auto list = match.bucket ? &SharedCollectives::buckets : &SharedCollectives::others;
      for (const auto& other : match.members) {
        if (other.rank == first.rank || has_root(first.traced->name)) continue;
        (shared[first.rank][other.rank].*list).emplace_back(first.traced, other.traced);
        (shared[other.rank][first.rank].*list).emplace_back(other.traced, first.traced);
      }
    }
  }
  return shared;
}

template <typename Value>
Nanoseconds median_of_pairs(const std::vector<SameCollective>& pairs, Value value) {
  std::vector<Nanoseconds> values;
  for (const auto& [ours, theirs] : pairs) values.push_back(value(*ours, *theirs));
  return median(values);
}

/// Whether any offset lets most of the pairs overlap, since an all-reduce cannot end on one rank
/// before another has started it. The slack is for clocks that drift.
bool mostly_overlap(const std::vector<SameCollective>& pairs, Nanoseconds slack) {
  std::vector<std::pair<Nanoseconds, int>> edges;
  for (const auto& [ours, theirs] : pairs) {
    edges.emplace_back(theirs->start - ours->end - slack, 1);
    edges.emplace_back(theirs->end - ours->start + slack, -1);
  }
  std::ranges::sort(edges);
  std::ptrdiff_t overlapping = 0;
  return std::ranges::any_of(edges, [&](const auto& edge) {
    overlapping += edge.second;
    return 4 * overlapping >= 3 * std::ssize(pairs);
  });
}

bool end_together(const std::vector<SameCollective>& pairs, Nanoseconds offset) {
  const Nanoseconds scatter = median_of_pairs(
      pairs, [&](auto& ours, auto& theirs) { return std::abs(theirs.end - offset - ours.end); });
  const Nanoseconds transfer = median_of_pairs(pairs, [](auto& ours, auto& theirs) {
    return std::min(ours.end - ours.start, theirs.end - theirs.start);
  });
  return scatter <= std::max(5e4, transfer / 10);
}

/// Sets the offset of rank `to` from that of rank `from`.
void align_pair(TracedRun& run, std::size_t from, std::size_t to, const SharedCollectives& shared) {
  const RankTrace& first = run.ranks[from];
  const RankTrace& other = run.ranks[to];
  const std::vector<SameCollective>& pairs =
      shared.buckets.empty() ? shared.others : shared.buckets;
  const Nanoseconds offset =
      median_of_pairs(pairs, [](auto& ours, auto& theirs) { return theirs.end - ours.end; });
  run.offsets[to] = run.offsets[from] + offset;
  if (!mostly_overlap(pairs, 1e5 + first.whole.span / 200)) {
    run.unmatched = true;
    if (!shared.buckets.empty()) {
      reject_different_runs(first, other, "their all-reduces do not run at the same times");
    }
  }
  const Nanoseconds lead = std::abs(run.clock_lead(to) - run.clock_lead(from));
  if (lead <= std::max(first.whole.span, 1e9)) return;
  const bool one_host = !first.host.empty() && first.host == other.host;
  if (one_host || !end_together(pairs, offset)) {
    reject_different_runs(first, other, "they were recorded " + human_time(lead) + " apart");
  }
  run.clocks_apart = true;
}

}  // namespace

void reject_different_runs(const RankTrace& first, const RankTrace& other,
                           const std::string& reason) {
  throw InputError(
      fmt::format("{} and {} are traces of different runs ({}): give the files that the ranks of "
                  "one run wrote in the same recording",
                  first.file.string(), other.file.string(), reason));
}

void align_clocks(TracedRun& run) {
  for (const RankTrace& rank : run.ranks) {
    run.offsets.push_back(run.ranks.front().origin - rank.origin);
  }
  const auto shared = shared_collectives(run);
  std::vector<bool> aligned(run.ranks.size());
  for (std::size_t root = 0; root < run.ranks.size(); ++root) {
    if (aligned[root]) continue;
    aligned[root] = true;
    std::vector<std::size_t> reached{root};
    for (std::size_t i = 0; i < reached.size(); ++i) {
      for (const auto& [other, collectives] : shared[reached[i]]) {
        if (aligned[other]) continue;
        aligned[other] = true;
        align_pair(run, reached[i], other, collectives);
        reached.push_back(other);
      }
    }
  }
}

}  // namespace mergewise
