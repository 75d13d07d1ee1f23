// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/steps/rank_stalls.hpp"

namespace mergewise::detail {
namespace {

constexpr Nanoseconds kTraceRounding = 1e3;  // Older traces have whole microseconds.
/// A host that is merely slow leaves shorter gaps, in which a collective can end by chance.
constexpr Nanoseconds kLongPause = 1e6;

std::vector<TimeRange> sync_ranges(const RankActivity& activity) {
  std::vector<TimeRange> ranges;
  for (const HostSpan& sync : activity.syncs) ranges.emplace_back(sync.start, sync.end);
  return ranges;
}

/// Returns the end of the last busy stretch that began before `at`, or `otherwise`.
Nanoseconds busy_until(const BusyTime& busy, Nanoseconds at, Nanoseconds otherwise) {
  const std::vector<TimeRange>& all = busy.stretches();
  const auto later =
      std::ranges::partition_point(all, [&](const TimeRange& one) { return one.first < at; });
  return later == all.begin() ? otherwise : std::max(otherwise, std::prev(later)->second);
}

}  // namespace

StallFinder::StallFinder(const RankActivity& activity, const RankTimeline& timeline)
    : timeline_(timeline), syncs_(sync_ranges(activity)) {
  for (const DeviceWork* work : timeline.main) {
    if (work->kind != WorkKind::kCollective) work_.push_back(work);
  }
  std::ranges::stable_sort(
      work_, [](const DeviceWork* a, const DeviceWork* b) { return a->start < b->start; });
}

/// Gloo's thread runs a hook's callback before it notes the end, and may note it only after the
/// waiting thread has resumed. So the stall is the pause that reaches the end, or a longer one
/// that fills most of the collective.
TimeRange StallFinder::stall_on_host(const TracedCollective& traced) const {
  const auto pause_at = [&](Nanoseconds at) {
    const Nanoseconds begin =
        busy_until(timeline_.loading, at, busy_until(timeline_.compute, at, traced.ready));
    const auto resumed = between(timeline_.compute.stretches(), at, traced.end,
                                 [](const TimeRange& one) { return one.first; });
    return begin > at ? TimeRange{}
                      : TimeRange{begin, resumed.empty() ? traced.end : resumed[0].first};
  };
  const TimeRange last = pause_at(traced.end - kTraceRounding);
  const TimeRange middle = pause_at((traced.start + traced.end) / 2);
  const Nanoseconds length = middle.second - middle.first;
  const bool fills = length > (traced.end - traced.start) / 2 && length > last.second - last.first;
  return fills ? middle : last;
}

TimeRange StallFinder::stall_of(const RankCollective& collective,
                                const TracedCollective& traced) const {
  constexpr Nanoseconds kUsualStart = 2e4;
  if (work_.empty()) return stall_on_host(traced);
  const Nanoseconds end = traced.end;
  const auto next = std::ranges::partition_point(
      work_, [&](const DeviceWork* work) { return work->start < end - kTraceRounding; });
  const Nanoseconds begin =
      next == work_.begin() ? traced.ready : std::max(traced.ready, (*std::prev(next))->end);
  if (begin >= end) return {};
  if (collective.correlation >= 0 && collective.stream == work_.front()->stream)
    return {begin, end};
  const Nanoseconds synced = syncs_.within(begin, end);
  if (next == work_.end()) return {end - synced, end};
  const Nanoseconds launch = (*next)->launch->at;
  // The host can also wait without a call that the trace shows, as with Gloo or a blocking wait.
  const bool follows = launch <= end || (*next)->start - end <= kUsualStart + (end - begin) / 10;
  if (follows && end - begin >= kLongPause) return {begin, end};
  return {std::min(std::max(begin, launch), end - synced), end};
}

/// Time that the device gains is lost again where it would have to wait for a launch. The host
/// gains it too only if it waited for the device.
Nanoseconds StallFinder::cost_before_last_bucket(const TracedStep& step,
                                                 std::span<const DeviceWork* const> work) const {
  std::vector<TimeRange> ranges;
  for (const TracedCollective& bucket : step.buckets) {
    ranges.emplace_back(bucket.stall.first,
                        std::min(bucket.stall.second, step.buckets.back().ready));
  }
  const BusyTime stalls(std::move(ranges));
  if (work_.empty()) return stalls.total();
  Nanoseconds lead = 0;
  Nanoseconds host_lead = 0;
  Nanoseconds before = step.start;
  for (const DeviceWork* one : work) {
    if (one->kind == WorkKind::kCollective) continue;
    const Nanoseconds stalled = stalls.within(before, one->start);
    const bool held_up = stalled >= kLongPause && one->launch->at > before + stalled / 2;
    lead += stalled;
    if (held_up || syncs_.within(before - kTraceRounding, one->start) > 0) host_lead = lead;
    lead = std::min(lead, host_lead + std::max(one->start - one->launch->at, 0.0));
    before = one->end;
  }
  return lead + stalls.within(before, step.buckets.back().ready);
}

void StallFinder::place_in_graph(const RankCollective& collective, TracedCollective& traced) const {
  constexpr Nanoseconds kLongestStart = 1e5;
  const Nanoseconds launch = collective.launch->at;
  const auto together = between(timeline_.main, launch, launch + 1,
                                [](const DeviceWork* work) { return work->launch->at; });
  const auto computes = [&](const DeviceWork* work) {
    return work->kind != WorkKind::kCollective && work->correlation == collective.correlation;
  };
  if (std::ranges::none_of(together, computes)) return;
  traced.ready = std::min(traced.ready, busy_until(timeline_.compute, traced.start, launch));
  traced.queued_in_graph = collective.stream != together.front()->stream &&
                           timeline_.compute.within(traced.end, traced.end + kLongestStart) == 0;
}

}  // namespace mergewise::detail
