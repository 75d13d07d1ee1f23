// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/steps/rank_timeline.hpp"

#include "bench/core/median.hpp"

#include <algorithm>
#include <cmath>
#include <functional>

namespace mergewise::detail {
namespace {

template <typename Span, typename Counts>
std::vector<TimeRange> stretches_of(const std::vector<Span>& spans, Counts counts) {
  std::vector<TimeRange> stretches;
  for (const Span& span : spans) {
    if (counts(span)) stretches.emplace_back(span.start, span.end);
  }
  return stretches;
}

constexpr auto kAny = [](const auto& /*span*/) { return true; };

bool is_compute_kernel(const DeviceWork& work) { return work.kind == WorkKind::kKernel; }

/// A loader in another thread only prefetches, and holds up no step.
std::vector<TimeRange> loading_of(const RankActivity& activity) {
  return stretches_of(activity.loads, [&](const HostSpan& load) {
    return activity.steps.empty() || load.thread == activity.steps.front().thread;
  });
}

std::vector<TimeRange> compute_of(const RankActivity& activity, const BusyTime& loading) {
  std::vector<TimeRange> kernels = stretches_of(activity.work, is_compute_kernel);
  if (!kernels.empty()) return kernels;
  // An autograd function that calls a collective usually waits for it, as in tensor parallelism.
  // The operations inside it still count.
  const auto calls_no_collective = [&](const HostSpan& operation) {
    const auto calls =
        between(activity.c10d_calls, operation.start, operation.end, std::mem_fn(&HostSpan::start));
    return std::ranges::none_of(calls, [&](const HostCollective& call) {
      return call.thread == operation.thread && operation.start < call.start;
    });
  };
  const std::vector<TimeRange> operations =
      difference(union_of(stretches_of(activity.operations, calls_no_collective)),
                 union_of(stretches_of(activity.waits, kAny)));
  return difference(operations, loading.stretches());
}

std::vector<const DeviceWork*> main_stream_of(const RankActivity& activity) {
  std::map<std::pair<std::int64_t, std::int64_t>, std::size_t> kernels;
  for (const DeviceWork& work : activity.work) {
    if (is_compute_kernel(work)) ++kernels[work.stream];
  }
  const auto most =
      std::ranges::max_element(kernels, [](auto& a, auto& b) { return a.second < b.second; });
  std::vector<const DeviceWork*> stream;
  for (const DeviceWork& work : activity.work) {
    if (most != kernels.end() && work.stream == most->first) stream.push_back(&work);
  }
  return stream;
}

template <typename Launched>
void keep_launched_in_order(std::vector<const Launched*>& list) {
  std::erase_if(list, [](const Launched* one) { return !one->launch; });
  std::ranges::stable_sort(
      list, [](const Launched* a, const Launched* b) { return a->launch->at < b->launch->at; });
}

std::optional<double> overlap_by_hta_rules(const RankActivity& activity) {
  const auto rounded = [&](WorkKind kind) {
    std::vector<TimeRange> stretches = stretches_of(activity.work, [&](const DeviceWork& work) {
      return work.kind == kind && work.launch &&
             (activity.steps.empty() || work.launch->at <= activity.steps.back().end);
    });
    for (auto& [begin, end] : stretches) {
      begin = std::ceil(std::round(begin) / 1e3);
      end = std::floor(std::round(end) / 1e3);
    }
    return union_of(std::move(stretches));
  };
  const std::vector<TimeRange> busy = rounded(WorkKind::kCollective);
  if (busy.empty()) return std::nullopt;
  return 1 - length(difference(busy, rounded(WorkKind::kKernel))) / length(busy);
}

/// The durations of one kind of kernel.
struct KernelTimes {
  std::vector<Nanoseconds> alone;
  Nanoseconds overlapped = 0;  // of those that a collective overlaps, together
  double overlapped_count = 0;
  Nanoseconds overlap = 0;

  /// Returns the extra time of the overlapped runs, or nothing unless the kernel's time alone is
  /// stable.
  std::optional<Nanoseconds> extra() {
    if (alone.size() < 3) return std::nullopt;
    std::ranges::sort(alone);
    const std::size_t tenth = alone.size() / 10;
    if (alone[alone.size() - 1 - tenth] - alone[tenth] > median(alone) / 4 + 2e3) {
      return std::nullopt;
    }
    return overlapped - overlapped_count * std::ranges::fold_left(alone, 0.0, std::plus()) /
                            static_cast<double>(alone.size());
  }
};

}  // namespace

RankTimeline::RankTimeline(const RankActivity& activity)
    : main(main_stream_of(activity)),
      loading(loading_of(activity)),
      compute(compute_of(activity, loading)),
      communication(stretches_of(activity.collectives, kAny)),
      others(stretches_of(activity.collectives, [](const auto& one) { return !one.bucket; })),
      others_exposed(difference(others.stretches(), compute.stretches())),
      occupied({}),
      device(stretches_of(activity.work, kAny)) {
  std::vector<TimeRange> all = compute.stretches();
  all.append_range(communication.stretches());
  for (const DeviceWork* work : main) {
    all.emplace_back(work->start, work->end);
    main_ends.push_back(work->end);
  }
  occupied = BusyTime(std::move(all));
  std::ranges::sort(main_ends);
  for (const RankCollective& collective : activity.collectives) collectives.push_back(&collective);
  keep_launched_in_order(main);
  keep_launched_in_order(collectives);
}

Nanoseconds RankTimeline::ready(Nanoseconds host) const {
  const auto later = std::ranges::partition_point(
      main, [&](const DeviceWork* work) { return work->launch->at <= host; });
  return later == main.begin() ? host : std::max(host, (*std::prev(later))->end);
}

WholeTrace whole_trace_of(const RankActivity& activity, const RankTimeline& timeline) {
  WholeTrace whole;
  const auto& all = (activity.work.empty() ? timeline.occupied : timeline.device).stretches();
  if (all.empty()) return whole;
  whole.start = all.front().first;
  whole.span = all.back().second - whole.start;
  whole.compute = timeline.compute.total();
  whole.idle = timeline.occupied.free_within(whole.start, all.back().second);
  whole.busy = timeline.communication.total();
  const std::vector<TimeRange> exposed =
      difference(timeline.communication.stretches(), timeline.compute.stretches());
  const auto is_fill = [](const DeviceWork& work) { return work.kind == WorkKind::kFill; };
  whole.exposed = length(exposed);
  whole.exposed_with_memsets_as_compute =
      length(difference(exposed, union_of(stretches_of(activity.work, is_fill))));
  whole.overlap_by_hta_rules = overlap_by_hta_rules(activity);
  return whole;
}

std::optional<Nanoseconds> slowdown_of(const RankTimeline& timeline,
                                       const std::vector<TracedStep>& steps) {
  constexpr std::size_t kMinSteps = 10;
  if (steps.size() < kMinSteps) return std::nullopt;
  std::map<std::uint64_t, KernelTimes> kernels;
  for (const DeviceWork* work : timeline.main) {
    if (!is_compute_kernel(*work)) continue;
    KernelTimes& times = kernels[work->kernel];
    if (const Nanoseconds overlap = timeline.communication.within(work->start, work->end);
        overlap > 0) {
      times.overlapped += work->end - work->start;
      ++times.overlapped_count;
      times.overlap += overlap;
    } else {
      times.alone.push_back(work->end - work->start);
    }
  }
  Nanoseconds extra = 0;
  Nanoseconds compared = 0;
  Nanoseconds overlap = 0;
  for (auto& [kernel, times] : kernels) {
    overlap += times.overlap;
    if (const auto more = times.extra()) {
      extra += *more;
      compared += times.overlap;
    }
  }
  if (compared == 0 || compared < overlap / 2) return std::nullopt;
  std::vector<Nanoseconds> hidden;
  for (const TracedStep& step : steps) {
    hidden.push_back(step.busy - step.exposed + step.other_busy - step.other_exposed);
  }
  return extra / compared * median(hidden);
}

}  // namespace mergewise::detail
