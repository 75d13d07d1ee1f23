// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/overlap_check.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/stats/time_ranges.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

namespace mergewise {
namespace {

constexpr double kLaunchGapNs = 5e3;

/// The busy intervals of one iteration.
struct Work {
  std::vector<TimeRange> compute;
  std::vector<TimeRange> communication;
  std::vector<TimeRange> packing;  ///< with compression
};

TimeRange stretch(Stamp origin, Stamp begin, Stamp end) {
  return {static_cast<double>(begin - origin), static_cast<double>(end - origin)};
}

bool is_compute(Activity activity) {
  return activity == Activity::kForward || activity == Activity::kBackward;
}

// Adds part / count, so that `count` calls give the mean.
void add(Overlap& sum, const Overlap& part, double count) {
  sum.iteration_ns += part.iteration_ns / count;
  sum.compute_ns += part.compute_ns / count;
  sum.busy_ns += part.busy_ns / count;
  sum.exposed_ns += part.exposed_ns / count;
}

// Means over the iterations but the first, which starts from idle streams.
template <typename WorkOf>
Overlap mean_overlap(const std::vector<IterationStamps>& iterations, const WorkOf& work_of) {
  MERGEWISE_CHECK(!iterations.empty(), "iterations were observed");
  const std::size_t first = iterations.size() > 1 ? 1 : 0;
  Overlap sum;
  for (std::size_t i = first; i < iterations.size(); ++i) {
    const Work work = work_of(iterations[i]);
    add(sum,
        {static_cast<double>(iterations[i].end - iterations[i].begin), length(work.compute),
         length(work.communication),
         length(difference(difference(work.communication, work.compute), work.packing))},
        static_cast<double>(iterations.size() - first));
  }
  return sum;
}

std::vector<TimeRange> without_gaps(const std::vector<TimeRange>& disjoint) {
  std::vector<TimeRange> closed;
  for (const TimeRange& next : disjoint) {
    if (!closed.empty() && next.first - closed.back().second <= kLaunchGapNs) {
      closed.back().second = next.second;
    } else {
      closed.push_back(next);
    }
  }
  return closed;
}

// Tests the midpoint of the work, because the two clocks differ by some microseconds.
bool lies_in(const ActivitySpan& work, const StampedSpan& span) {
  const Stamp middle = work.begin + (work.end - work.begin) / 2;
  return span.begin <= middle && middle < span.end;
}

bool is_packing(const ActivitySpan& work, const IterationStamps& iteration) {
  return std::ranges::any_of(iteration.spans, [&](const StampedSpan& span) {
    return span.lane == Lane::kCompute && !is_compute(span.activity) && lies_in(work, span);
  });
}

// Observes this rank. The iterations run even if recording fails, because the other ranks need
// their collectives.
Observation observe_rank(Replayer& replayer, const WatchActivity& watch, PreparedPlan& plan,
                         int iterations) {
  Observation mine;
  std::unique_ptr<ActivityWatch> recording;
  try {
    recording = watch(replayer.compute_stream(), replayer.communication_stream(plan));
  } catch (const BackendError& error) {
    mine.failure = error.what();
  }
  const auto stamps = replayer.run_with_spans(plan, iterations);
  if (recording == nullptr) return mine;
  try {
    mine.device = overlap_by_device(stamps, recording->finish());
    mine.events = overlap_by_events(stamps);
  } catch (const BackendError& error) {
    mine.failure = error.what();
  }
  return mine;
}

std::string encode_observation(const Observation& observed) {
  return to_bytes(std::vector<Overlap>{observed.device, observed.events}) + observed.failure;
}

Observation decode_observation(const std::string& bytes) {
  constexpr std::size_t kNumbers = 2 * sizeof(Overlap);
  const auto overlaps = from_bytes<Overlap>(bytes.substr(0, kNumbers));
  Observation observed;
  observed.device = overlaps.at(0);
  observed.events = overlaps.at(1);
  observed.failure = bytes.substr(kNumbers);
  return observed;
}

// A rank that takes no part has no bytes.
std::string mean_observation(const std::vector<std::string>& all) {
  const auto count = static_cast<double>(
      std::ranges::count_if(all, [](const auto& bytes) { return !bytes.empty(); }));
  Observation mean;
  for (const std::string& bytes : all) {
    if (bytes.empty()) continue;
    const Observation theirs = decode_observation(bytes);
    if (mean.failure.empty()) mean.failure = theirs.failure;
    add(mean.device, theirs.device, count);
    add(mean.events, theirs.events, count);
  }
  if (!mean.failure.empty()) mean.device = mean.events = {};
  return encode_observation(mean);
}

}  // namespace

Overlap overlap_by_events(const std::vector<IterationStamps>& iterations) {
  return mean_overlap(iterations, [](const IterationStamps& iteration) {
    Work work;
    for (const StampedSpan& span : iteration.spans) {
      const TimeRange when = stretch(iteration.begin, span.begin, span.end);
      if (span.lane == Lane::kCommunication) work.communication.push_back(when);
      if (span.lane == Lane::kCompute)
        (is_compute(span.activity) ? work.compute : work.packing).push_back(when);
    }
    return Work{union_of(std::move(work.compute)), union_of(std::move(work.communication)),
                union_of(std::move(work.packing))};
  });
}

Overlap overlap_by_device(const std::vector<IterationStamps>& iterations,
                          const std::vector<ActivitySpan>& activity) {
  return mean_overlap(iterations, [&](const IterationStamps& iteration) {
    Work work;
    for (const ActivitySpan& span : activity) {
      if (span.end <= iteration.begin || span.begin >= iteration.end) continue;
      const TimeRange when = stretch(iteration.begin, std::max(span.begin, iteration.begin),
                                     std::min(span.end, iteration.end));
      if (span.role == StreamRole::kCommunication) {
        work.communication.push_back(when);
      } else {
        (is_packing(span, iteration) ? work.packing : work.compute).push_back(when);
      }
    }
    return Work{without_gaps(union_of(std::move(work.compute))),
                union_of(std::move(work.communication)),
                without_gaps(union_of(std::move(work.packing)))};
  });
}

Observation observe(Lockstep& ranks, const WatchActivity& watch, PreparedPlan& plan,
                    int iterations) {
  ranks.control().barrier();
  std::string mine;
  if (ranks.replayer() != nullptr)
    mine = encode_observation(observe_rank(*ranks.replayer(), watch, plan, iterations));
  return decode_observation(ranks.combine(mine, mean_observation));
}

Account account_of(const Observation& observed, const Observation& compute_alone,
                   const Breakdown& before, std::size_t buckets) {
  Account account{observed.device, observed.events, {}, observed.failure};
  if (!account.objection.empty()) return account;
  account.tax_ns = observed.device.compute_ns - compute_alone.device.compute_ns;
  const double margin =
      std::max(0.02 * observed.events.busy_ns, kLaunchGapNs * static_cast<double>(buckets));
  const auto differ = [margin](double a, double b) { return std::abs(a - b) > margin; };
  const double hidden = observed.events.hidden_ns();
  if (differ(hidden, before.hidden_ns)) {
    account.objection = fmt::format(
        "recording changes what it observes: {} of communication were hidden before, {} "
        "while the device recorded",
        human_time(before.hidden_ns), human_time(hidden));
  } else if (differ(observed.device.busy_ns, observed.events.busy_ns) ||
             differ(observed.device.hidden_ns(), hidden)) {
    account.objection = fmt::format(
        "the device's records and the events disagree: {} of {} hidden by the records, {} of {} by "
        "the events",
        human_time(observed.device.hidden_ns()), human_time(observed.device.busy_ns),
        human_time(hidden), human_time(observed.events.busy_ns));
  }
  return account;
}

}  // namespace mergewise
