// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/diagnosis/trace_metrics.hpp"

#include "bench/core/median.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <numeric>

namespace mergewise {
namespace {

template <typename Value>
double median_by_index(std::size_t count, Value value) {
  std::vector<double> values;
  for (std::size_t i = 0; i < count; ++i) values.push_back(value(i));
  return median(values);
}

RankStep on_common_clock(const TracedStep& step, Nanoseconds offset) {
  RankStep shifted;
  for (const TracedCollective& bucket : step.buckets) {
    shifted.buckets.push_back(
        {bucket.bytes, bucket.ready - offset, bucket.start - offset, bucket.end - offset});
  }
  for (const TracedCollective& other : step.others) {
    shifted.other_collectives.emplace_back(other.start - offset, other.end - offset);
  }
  return shifted;
}

/// A bucket is on the wire from the moment at which the last rank starts its collective.
std::vector<TimeRange> on_the_wire(const std::vector<RankStep>& ranks) {
  std::vector<TimeRange> wire;
  for (std::size_t i = 0; i < ranks.front().buckets.size(); ++i) {
    Nanoseconds start = ranks.front().buckets[i].start;
    for (const RankStep& rank : ranks) start = std::max(start, rank.buckets[i].start);
    const Nanoseconds end =
        median_by_index(ranks.size(), [&](std::size_t rank) { return ranks[rank].buckets[i].end; });
    wire.emplace_back(start, std::max(start, end));
  }
  return wire;
}

/// Gloo runs several collectives at once, which share the link. Each instant is divided equally
/// among those in flight, so that the transfers add up to the busy time.
void share_the_link(MatchedStep& step) {
  const std::vector<TimeRange> wire = on_the_wire(step.ranks);
  std::vector<std::pair<Nanoseconds, std::size_t>> edges;
  for (std::size_t i = 0; i < wire.size(); ++i) {
    edges.insert(edges.end(), {{wire[i].first, i}, {wire[i].second, i}});
  }
  std::ranges::sort(edges);
  std::vector<std::optional<Nanoseconds>> served_at_start(wire.size());
  Nanoseconds served = 0;  // the link time of a collective that was always in flight
  Nanoseconds before = 0;
  double in_flight = 0;
  for (const auto& [at, bucket] : edges) {
    if (in_flight == 0) {
      step.periods.push_back({bucket});
    } else {
      served += (at - before) / in_flight;
      step.periods.back().duration += at - before;
    }
    before = at;
    if (served_at_start[bucket]) {
      --in_flight;
      for (RankStep& rank : step.ranks) {
        auto& transfer = rank.buckets[bucket].transfer;
        transfer = std::min(*transfer, served - *served_at_start[bucket]);
      }
    } else {
      ++in_flight;
      served_at_start[bucket] = served;
      ++step.periods.back().count;
      step.periods.back().bytes += step.ranks.front().buckets[bucket].bytes;
    }
  }
}

/// Matches the buckets of the ranks of one process group.
MatchedStep matched_group(const TracedRun& run, std::size_t index,
                          const std::vector<std::size_t>& group) {
  MatchedStep step;
  for (const std::size_t rank : group) {
    step.ranks.push_back(on_common_clock(run.ranks[rank].steps[index], run.offsets[rank]));
  }
  if (!run.is_ddp()) return step;
  match_ranks(step.ranks);
  if (run.ranks.front().gloo) {
    share_the_link(step);
  } else {
    for (const BucketTimes& bucket : step.ranks.front().buckets) {
      step.periods.push_back({step.periods.size(), 1, bucket.bytes, *bucket.transfer});
    }
  }
  return step;
}

std::vector<MatchedStep> matched_steps(const TracedRun& run, std::size_t reference) {
  std::map<std::string, std::vector<std::size_t>> groups;
  for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
    groups[run.is_ddp() ? run.ranks[rank].steps[0].buckets[0].group : ""].push_back(rank);
  }
  std::vector<MatchedStep> steps(run.step_count());
  for (std::size_t index = 0; index < steps.size(); ++index) {
    MatchedStep& step = steps[index];
    step.ranks.resize(run.ranks.size());
    for (const auto& [name, group] : groups) {
      MatchedStep part = matched_group(run, index, group);
      for (std::size_t i = 0; i < group.size(); ++i)
        step.ranks[group[i]] = std::move(part.ranks[i]);
      if (std::ranges::binary_search(group, reference)) step.periods = std::move(part.periods);
    }
    if (!run.is_ddp()) continue;
    for (const RankStep& rank : step.ranks)
      step.tails.push_back(explain_exposed(rank, {tail_of(rank)}));
  }
  return steps;
}

BucketMetrics bucket_metrics(const std::vector<TracedStep>& traced,
                             const std::vector<MatchedStep>& steps, std::size_t rank,
                             std::size_t bucket) {
  const auto typical = [&](auto value) {
    return median_by_index(steps.size(), [&](std::size_t i) {
      return value(traced[i].buckets[bucket], traced[i].start,
                   *steps[i].ranks[rank].buckets[bucket].transfer);
    });
  };
  return {traced.back().buckets[bucket].bytes,
          typical([](auto& one, double origin, double) { return one.ready - origin; }),
          typical([](auto& one, double origin, double) { return one.start - origin; }),
          typical([](auto& one, double origin, double) { return one.end - origin; }),
          typical([](auto& one, double, double) { return one.start - one.ready; }),
          typical([](auto& one, double, double transfer) {
            return std::max(one.end - one.start - transfer, 0.0);
          }),
          typical([](auto&, double, double transfer) { return transfer; })};
}

RankMetrics rank_metrics(const std::vector<TracedStep>& traced,
                         const std::vector<MatchedStep>& steps, std::size_t rank) {
  RankMetrics metrics;
  if (steps.empty()) return metrics;
  const auto typical = [&](auto member) {
    return median_by_index(steps.size(),
                           [&](std::size_t i) { return std::invoke(member, traced[i]); });
  };
  metrics.step = typical(&TracedStep::duration);
  metrics.busy = typical(&TracedStep::busy);
  metrics.exposed = typical(&TracedStep::exposed);
  metrics.other_busy = typical(&TracedStep::other_busy);
  metrics.other_exposed = typical(&TracedStep::other_exposed);
  metrics.idle = typical(&TracedStep::idle);
  metrics.missing = typical(&TracedStep::missing);
  metrics.cost = typical(&TracedStep::cost);
  if (steps.front().tails.empty()) return metrics;
  metrics.tail =
      median_by_index(steps.size(), [&](std::size_t i) { return steps[i].tails[rank].exposed_ns; });
  const auto count = static_cast<double>(steps.size());
  for (const MatchedStep& step : steps) {
    metrics.tail_late_rank += step.tails[rank].of(Cause::kLateRank) / count;
    metrics.tail_line_busy += step.tails[rank].line_busy() / count;
    metrics.tail_last_transfer += step.tails[rank].of(Cause::kLastTransfer) / count;
  }
  for (std::size_t bucket = 0; bucket < traced.front().buckets.size(); ++bucket) {
    metrics.buckets.push_back(bucket_metrics(traced, steps, rank, bucket));
  }
  return metrics;
}

Nanoseconds median_wait(const std::vector<StepWaits>& steps, std::size_t rank) {
  return median_by_index(steps.size(), [&](std::size_t i) { return steps[i].waits[rank]; });
}

/// The median decides, so that one stall of another rank does not hide a rank that is always late.
/// A rank whose profiler starts early has a longer first step, which is waiting too.
std::size_t rank_that_waits_least(const TracedRun& run, const std::vector<StepWaits>& steps) {
  std::vector<std::pair<Nanoseconds, Nanoseconds>> waits;
  for (std::size_t rank = 0; rank < steps.front().waits.size(); ++rank) {
    const auto wait_in = [&](std::size_t i) {
      const TracedStep& own = run.ranks[rank].steps[i];
      const Nanoseconds early = own.first ? std::max(own.duration() - steps[i].duration, 0.0) : 0;
      return steps[i].waits[rank] + steps[i].bubbles[rank] + early;
    };
    waits.emplace_back(median_by_index(steps.size(), wait_in), 0);
    for (const StepWaits& step : steps) waits.back().second += step.waits[rank];
  }
  return static_cast<std::size_t>(std::ranges::min_element(waits) - waits.begin());
}

}  // namespace

RunMetrics metrics_of(const TracedRun& run) {
  RunMetrics metrics;
  metrics.ranks.resize(run.ranks.size());
  const std::size_t count = run.step_count();
  if (count == 0) return metrics;
  metrics.waits = waits_of(run);
  metrics.verdict = verdict_of(run, metrics.waits);
  const std::vector<std::size_t>& late = metrics.verdict.late_ranks;
  metrics.reference = late.empty() ? rank_that_waits_least(run, metrics.waits) : late.front();
  metrics.steps = matched_steps(run, metrics.reference);
  for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
    metrics.ranks[rank] = rank_metrics(run.ranks[rank].steps, metrics.steps, rank);
    metrics.ranks[rank].late_wait = median_wait(metrics.waits, rank);
  }
  const std::vector<TracedStep>& traced = run.ranks[metrics.reference].steps;
  std::vector<std::size_t> order(count);
  std::ranges::iota(order, std::size_t{0});
  std::ranges::stable_sort(order, [&](std::size_t a, std::size_t b) {
    return traced[a].duration() < traced[b].duration();
  });
  metrics.typical_step = order[count / 2];
  const std::vector<StepWaits>& waits = metrics.waits;
  metrics.step = count >= 3
                     ? metrics.of_reference().step
                     : median_by_index(count, [&](std::size_t i) { return waits[i].duration; });
  metrics.cost =
      median_by_index(count, [&](std::size_t i) { return waits[i].costs[metrics.reference]; });
  return metrics;
}

}  // namespace mergewise
