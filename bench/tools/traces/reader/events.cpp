// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/events.hpp"

#include "bench/tools/traces/reader/collector.hpp"

#include <algorithm>

namespace mergewise::detail {

std::vector<std::vector<std::int64_t>> TraceEvents::inputs_of(const TraceOp& op) const {
  std::vector<std::vector<std::int64_t>> inputs(static_cast<std::size_t>(shapes[op.inputs]));
  std::size_t at = op.inputs + 1;
  for (auto& input : inputs) {
    for (std::int64_t rank = shapes[at++]; rank > 0; --rank) input.push_back(shapes[at++]);
  }
  return inputs;
}

std::size_t begun_by(const std::vector<TraceOp>& spans, Nanoseconds at) {
  const auto later =
      std::ranges::partition_point(spans, [at](const TraceOp& span) { return span.start <= at; });
  return static_cast<std::size_t>(later - spans.begin());
}

std::optional<Nanoseconds> launch_of(const TraceEvents& events, const TraceWork& work) {
  const auto launch = std::lower_bound(
      events.launches.begin(), events.launches.end(), work.correlation,
      [](const TraceLaunch& a, std::int64_t correlation) { return a.correlation < correlation; });
  const bool found = work.correlation >= 0 && launch != events.launches.end() &&
                     launch->correlation == work.correlation;
  return found ? std::optional(launch->at) : std::nullopt;
}

TraceEvents read_trace_events(const std::filesystem::path& path) {
  TraceCollector collector;
  const std::optional<TraceHeader> header = stream_trace(path, collector);
  if (!header) reject_as_non_trace(path);
  TraceEvents events = collector.finish();
  events.first_repaired_line = header->first_repaired_line;
  return events;
}

}  // namespace mergewise::detail
