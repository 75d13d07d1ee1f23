// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/run/trace_waits.hpp"

#include "bench/tools/traces/reader/busy_time.hpp"
#include "bench/tools/traces/run/trace_matches.hpp"

#include <algorithm>
#include <limits>

namespace mergewise {
namespace {

using Ranges = std::vector<TimeRange>;
constexpr Nanoseconds kEndless = std::numeric_limits<Nanoseconds>::infinity();

Ranges common_part(const Ranges& a, const Ranges& b) { return difference(a, difference(a, b)); }

/// Adds, on each member's own clock, the time in which it is ready and another member is not. A
/// GPU's collective can also be held up by one on another stream, which only its start shows.
void add_early_times(const TracedRun& run, const MatchedCollective& match,
                     std::vector<Ranges>& early) {
  for (const auto instant : {&TracedCollective::ready, &TracedCollective::start}) {
    Nanoseconds last = -kEndless;
    for (const auto& [rank, traced] : match.members) {
      last = std::max(last, traced->*instant - run.offsets[rank]);
    }
    for (const auto& [rank, traced] : match.members) {
      early[rank].emplace_back(traced->*instant, std::min(last + run.offsets[rank], traced->end));
    }
    if (run.ranks.front().gloo) return;
  }
}

/// The step's tail, and the stalls of its buckets.
Ranges bucket_stalls(const TracedStep& step) {
  Ranges stalls;
  for (const TracedCollective& bucket : step.buckets) {
    stalls.insert(stalls.end(), {bucket.stall, {step.buckets.back().ready, bucket.end}});
  }
  return union_of(std::move(stalls));
}

/// Returns the step on the common clock. Between the latest boundaries of any rank, a pause at the
/// end of one rank's step lengthens that step, although the others wait for it in their next one.
TimeRange common_step(const TracedRun& run, std::size_t index) {
  TimeRange latest{-kEndless, -kEndless};
  for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
    const TracedStep& step = run.ranks[rank].steps[index];
    latest = {std::max(latest.first, step.start - run.offsets[rank]),
              std::max(latest.second, step.end - run.offsets[rank])};
  }
  return latest;
}

/// Appends one rank to all steps. A wait belongs to the step in which it lies. `slow_ends` has the
/// common end of each slow step, which keeps as much of the next wait as the rank left it early.
void add_rank_waits(const RankTrace& rank, Nanoseconds offset, Ranges early,
                    const std::vector<Nanoseconds>& slow_ends, std::vector<StepWaits>& steps) {
  Ranges stalls;
  Ranges others;
  Ranges compute;
  Ranges blocking;
  for (const TracedStep& step : rank.steps) {
    for (const TimeRange& stall : bucket_stalls(step)) stalls.push_back(stall);
    for (const TracedCollective& other : step.others) {
      stalls.push_back(other.stall);
      others.emplace_back(other.start, other.end);
      const bool blocks = !other.queued_in_graph && other.stall.first <= other.start + 1e3 &&
                          other.stall.second > other.start;
      if (blocks || (rank.gloo && other.kind == GroupKind::kShards)) blocking.push_back(other.wire);
    }
    for (const TimeRange& range : difference(step.compute, step.uncovered))
      compute.push_back(range);
  }
  // A transfer that blocks compute, as in tensor parallelism, is no wait for whatever else is
  // pending.
  const detail::BusyTime is_early(std::move(early));
  const Ranges exposed = difference(difference(is_early.stretches(), union_of(std::move(blocking))),
                                    union_of(std::move(compute)));
  const detail::BusyTime waits(common_part(exposed, union_of(std::move(stalls))));
  const detail::BusyTime in_others(common_part(exposed, union_of(std::move(others))));
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const TracedStep& step = rank.steps[i];
    Nanoseconds sending = 0;
    for (const auto& [begin, end] : bucket_stalls(step))
      sending += is_early.free_within(begin, end);
    // Compute waits for a first bucket only together with the later ones, whose waits do count.
    const bool opens = step.first && !step.others.empty() &&
                       (step.buckets.empty() || step.others[0].ready < step.buckets[0].ready);
    Nanoseconds wait = waits.within(step.start, step.end);
    if (i > 0 && !step.first) {
      const Nanoseconds carried = std::clamp(slow_ends[i - 1] + offset - step.start, 0.0, wait);
      steps[i - 1].waits.back() += carried;
      wait -= carried;
    }
    steps[i].waits.push_back(wait);
    steps[i].evidence.push_back(opens ? waits.within(step.others[0].end, step.end) : wait);
    steps[i].costs.push_back(std::min({step.cost, sending, step.exposed + step.other_exposed}));
    steps[i].other_transfers.push_back(
        std::max(step.other_exposed - in_others.within(step.start, step.end), 0.0));
  }
}

/// Profilers take different times to start, and the ranks that begin earlier wait that much longer.
void discount_late_starts(const TracedRun& run, std::size_t index, StepWaits& step) {
  std::vector<Nanoseconds> starts;
  for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
    const TracedStep& traced = run.ranks[rank].steps[index];
    starts.push_back(traced.start - run.offsets[rank]);
  }
  const Nanoseconds latest = *std::ranges::max_element(starts);
  Nanoseconds all = 0;
  Nanoseconds counted = 0;
  for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
    all += step.waits[rank];
    const Nanoseconds rest = std::max(step.waits[rank] - (latest - starts[rank]), 0.0);
    step.evidence[rank] = std::min(step.evidence[rank], rest);
    // After a common start, the rank would still have waited for its lead. A single step cannot
    // show that.
    const Nanoseconds lead = run.step_count() > 1 ? step.leads[rank] : 0;
    step.waits[rank] = std::max(rest, std::min(step.waits[rank], lead));
    counted += step.evidence[rank];
  }
  if (counted < all / 2) step.evidence.clear();
}

std::vector<Nanoseconds> leads_in(const TracedRun& run, std::size_t index) {
  std::vector<Nanoseconds> excess(run.ranks.size());
  for (const std::vector<std::size_t>& stage : run.stages) {
    std::vector<Nanoseconds> own;
    for (const std::size_t rank : stage) own.push_back(run.ranks[rank].steps[index].own());
    const Nanoseconds usual = lower_median(own);
    for (std::size_t i = 0; i < stage.size(); ++i) excess[stage[i]] = own[i] - usual;
  }
  const Nanoseconds most = std::ranges::max(excess);
  for (Nanoseconds& time : excess) time = most - time;
  return excess;
}

/// Collectives that could not be followed to their peers hold as much of a rank's lead as they are
/// exposed for. What is left of them in a pipeline, apart from transfers, is its bubble.
void add_unmatched_waits(const TracedRun& run, std::size_t index, StepWaits& step) {
  step.bubbles.resize(run.ranks.size());
  for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
    const TracedStep& traced = run.ranks[rank].steps[index];
    Ranges unmatched;
    Ranges wires;
    for (const TracedCollective& one : traced.others) {
      if (run.is_pipeline() || !step.matched || one.unknown_peers || one.is_message())
        unmatched.emplace_back(one.start, one.end);
      if (step.matched || run.is_pipeline()) wires.push_back(one.wire);
    }
    const Nanoseconds open =
        std::min(step.other_transfers[rank],
                 length(difference(common_part(traced.uncovered, union_of(std::move(unmatched))),
                                   union_of(std::move(wires)))));
    const Nanoseconds wait = std::clamp(step.leads[rank] - step.waits[rank], 0.0, open);
    step.waits[rank] += wait;
    if (run.is_pipeline()) step.bubbles[rank] = open - wait;
    step.other_transfers[rank] =
        std::max(step.other_transfers[rank] - wait - step.bubbles[rank], 0.0);
  }
}

}  // namespace

Nanoseconds lower_median(std::vector<Nanoseconds> values) {
  const auto middle = values.begin() + (std::ssize(values) - 1) / 2;
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
}

Nanoseconds usual_duration(const std::vector<StepWaits>& steps) {
  std::vector<Nanoseconds> durations;
  for (const StepWaits& step : steps) durations.push_back(step.duration);
  return lower_median(std::move(durations));
}

std::vector<StepWaits> waits_of(const TracedRun& run) {
  std::vector<StepWaits> steps(run.step_count());
  std::vector<Ranges> early(run.ranks.size());
  std::vector<Nanoseconds> slow_ends;
  // A stage also waits for the other stages, which is nobody's fault.
  const bool follows_waits = run.shows_waits() && !run.unmatched && !run.is_pipeline();
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const auto [start, end] = common_step(run, i);
    slow_ends.push_back(end);
    steps[i].duration = end - start;
    steps[i].leads = leads_in(run, i);
    const StepMatches matches = match_collectives(run, i);
    steps[i].matched = matches.complete && !run.unmatched;
    for (const MatchedCollective& match : matches.collectives) {
      if (follows_waits && !match.is_guess()) add_early_times(run, match, early);
    }
  }
  const Nanoseconds usual = usual_duration(steps);
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (steps[i].duration <= kSlowStep * usual) slow_ends[i] = -kEndless;
  }
  for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
    add_rank_waits(run.ranks[rank], run.offsets[rank], std::move(early[rank]), slow_ends, steps);
  }
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const auto is_first = [&](const RankTrace& rank) { return rank.steps[i].first; };
    if (std::ranges::any_of(run.ranks, is_first)) discount_late_starts(run, i, steps[i]);
    if (!follows_waits || !steps[i].matched) steps[i].evidence.clear();
    add_unmatched_waits(run, i, steps[i]);
  }
  return steps;
}

}  // namespace mergewise
