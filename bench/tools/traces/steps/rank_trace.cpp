// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/steps/rank_trace.hpp"

#include "bench/tools/traces/steps/rank_collectives.hpp"
#include "bench/tools/traces/steps/rank_groups.hpp"
#include "bench/tools/traces/steps/rank_idle.hpp"
#include "bench/tools/traces/steps/rank_steps.hpp"

#include <algorithm>

namespace mergewise {
namespace {

/// Ranks in containers can have the same process id, and then their steps occur twice.
bool has_several_processes(const detail::RankActivity& activity) {
  const auto are_twins = [](const detail::HostStep& a, const detail::HostStep& b) {
    return a.number == b.number && b.start < a.end;
  };
  return activity.processes.size() > 1 ||
         std::ranges::adjacent_find(activity.steps, are_twins) != activity.steps.end();
}

RankTrace rank_trace_of(detail::RankActivity activity, const detail::TraceHeader& header) {
  RankTrace rank;
  rank.rank = header.rank;
  rank.world_size = header.world_size;
  rank.host = header.host;
  rank.backend = header.backend;
  rank.from_nsight = !header.nsight_export.empty();
  rank.notes = header.nsight_notes;
  if (!activity.processes.empty()) rank.process = *activity.processes.begin();
  rank.has_graphs = activity.graphs;
  rank.names_ddp = activity.reducer || !activity.forwards.empty();
  rank.has_loss_scale = activity.unscales;
  rank.names_fsdp = activity.fsdp;
  rank.names_fsdp2 = activity.fsdp2;
  rank.device_memory = header.device_memory;
  rank.foreign_kernel = activity.foreign_kernel;
  rank.origin = header.base_time + 1e3 * activity.origin_us.value_or(0);
  rank.compiled = activity.compiled;
  rank.has_gradients = !activity.gradients.empty();
  detail::link_launches(activity);
  if (!activity.steps.empty()) rank.first_mark = activity.steps.front().number;
  rank.several_processes = has_several_processes(activity);
  detail::find_buckets(activity, rank);
  const detail::RankTimeline timeline(activity);
  rank.on_device = !timeline.main_ends.empty();
  rank.whole = detail::whole_trace_of(activity, timeline);
  detail::find_steps(activity, timeline, rank);
  detail::explain_idle_time(activity, timeline, rank.steps);
  const detail::BusyTime overhead(
      difference(union_of(activity.fsdp_calls), timeline.others_exposed.stretches()));
  for (TracedStep& step : rank.steps) {
    classify_groups(step, !activity.fsdp_hooks.empty());
    if (!rank.on_device) step.fsdp_overhead = overhead.within(step.start, step.end);
  }
  for (const detail::HostStep& mark : activity.steps)
    rank.mark_times[mark.number] = mark.end - mark.start;
  rank.kernel_times = std::move(activity.kernel_times);
  std::erase_if(rank.kernel_times,
                [&](const auto& one) { return one.second < rank.whole.compute / 100; });
  rank.slowdown = detail::slowdown_of(timeline, rank.steps);
  return rank;
}

}  // namespace

void TracedStep::shift(Nanoseconds time) {
  for (Nanoseconds* instant : {&start, &end, &backward_start}) *instant += time;
  for (TracedTensor& tensor : tensors) tensor.ready += time;
  for (auto* ranges : {&compute, &uncovered, &backward_passes}) {
    for (TimeRange& range : *ranges) range = {range.first + time, range.second + time};
  }
  for (auto* list : {&buckets, &others}) {
    for (TracedCollective& one : *list) {
      for (Nanoseconds* at : {&one.ready, &one.start, &one.end, &one.stall.first, &one.stall.second,
                              &one.wire.first, &one.wire.second}) {
        *at += time;
      }
    }
  }
}

std::vector<RankTrace> read_rank_traces(const std::filesystem::path& file, bool may_be_other_json) {
  detail::ActivityCollector collector;
  const std::optional<detail::TraceHeader> header = detail::stream_trace(file, collector);
  const std::size_t at_zero = collector.finish();
  if (may_be_other_json && (!header || (collector.ranks.empty() && !header->rank))) return {};
  if (!header) detail::reject_as_non_trace(file);
  if (collector.ranks.empty()) collector.ranks[-1] = {};
  std::vector<RankTrace> ranks;
  for (auto& [number, activity] : collector.ranks) {
    RankTrace& rank = ranks.emplace_back(rank_trace_of(std::move(activity), *header));
    rank.file = rank.from_nsight ? std::filesystem::path(header->nsight_export) : file;
    rank.untimed_events = header->untimed_events + at_zero;
    if (number < 0) continue;
    rank.rank = number;
    rank.host.clear();  // The header of a merged file is that of one rank.
  }
  return ranks;
}

}  // namespace mergewise
