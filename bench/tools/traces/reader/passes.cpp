// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/passes.hpp"

#include "bench/core/error.hpp"
#include "bench/tools/traces/reader/busy_time.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace mergewise::detail {
namespace {

void require_gradients(const TraceEvents& events, const std::string& where) {
  if (events.complete_events == 0) {
    throw InputError(where + ": holds no events with a duration" + kRecordingHint);
  }
  if (events.operators && events.forward.empty() && events.nodes.empty() &&
      !events.gradients.empty()) {
    throw InputError(where +
                     ": has no sequence numbers, as if written by PyTorch 1.8; 1.9 or later is "
                     "needed: record it again with a newer one");
  }
  if (events.gradients.empty()) {
    throw InputError(where +
                     (events.nodes.empty()
                          ? ": has no backward pass"
                          : ": no gradient was accumulated (AccumulateGrad) in its "
                            "backward passes: are all parameters frozen, or does the "
                            "training loop use torch.autograd.grad()?") +
                     kRecordingHint);
  }
  const bool shapes = std::ranges::any_of(
      events.gradients, [&](const TraceOp& op) { return events.shapes[op.inputs] > 0; });
  if (!shapes) {
    throw InputError(where +
                     ": has no shapes (\"Input Dims\"): record it with record_shapes=True; a "
                     "PyTorch that was built without Kineto, as some distributions ship, writes "
                     "none at all");
  }
  if (events.nodes.empty()) {
    throw InputError(where + ": no function of its backward passes has a sequence number" +
                     kRecordingHint);
  }
}

/// Reentrant checkpointing accumulates the gradients of its inputs like those of parameters.
void reject_reentrant_checkpoints(const TraceEvents& events, const std::string& where) {
  for (const TraceOp& node : events.nodes) {
    if (events.name_of(node).starts_with("CheckpointFunction")) {
      throw InputError(where +
                       ": has checkpoints that run a backward pass of their own, in which their "
                       "inputs look like parameters: record it with use_reentrant=False in "
                       "torch.utils.checkpoint.checkpoint()");
    }
  }
}

/// An undefined gradient has no type and is not kept.
bool is_defined(const TraceEvents& events, const TraceOp& gradient) {
  return events.shapes[gradient.inputs] > 0 &&
         (events.shapes[gradient.inputs + 1] > 0 || !events.names[gradient.type].empty());
}

/// Autograd runs the functions of one forward thread by descending sequence number. Functions of
/// several threads (`mixed`, as with a gradient penalty on a GPU) come in any order, but their
/// numbers stay below that of the loss.
bool begins_pass(const TraceEvents& events, const TracePass& pass, const TraceOp& node,
                 bool mixed) {
  for (const auto* marks : {&events.steps, &events.seeds}) {
    if (begun_by(*marks, node.start) > begun_by(*marks, pass.end)) return true;
  }
  return node.forward_thread == pass.nodes.front()->forward_thread &&
         node.sequence > (mixed ? pass.highest_sequence : pass.lowest_sequence);
}

/// Functions that run inside another one (checkpointing) have sequence numbers of their own.
std::vector<TracePass> split(const TraceEvents& events) {
  std::vector<TracePass> passes;
  bool mixed = false;
  for (const TraceOp& node : events.nodes) {
    const bool nested = !passes.empty() && node.start < passes.back().end;
    if (passes.empty() || (!nested && begins_pass(events, passes.back(), node, mixed))) {
      TracePass& begun = passes.emplace_back();
      begun.start = begun.end = node.start;
      begun.lowest_sequence = begun.highest_sequence = node.sequence;
      mixed = false;
    }
    TracePass& pass = passes.back();
    pass.nodes.push_back(&node);
    pass.end = std::max(pass.end, node.end);
    if (nested) continue;
    if (node.forward_thread == pass.nodes.front()->forward_thread) {
      pass.lowest_sequence = std::min(pass.lowest_sequence, node.sequence);
    } else {
      mixed = true;
    }
  }
  return passes;
}

void add_gradients(const TraceEvents& events, std::vector<TracePass>& passes) {
  for (const TraceOp& gradient : events.gradients) {
    const auto after =
        std::upper_bound(passes.begin(), passes.end(), gradient.start,
                         [](Nanoseconds at, const TracePass& pass) { return at < pass.start; });
    if (after == passes.begin() || !is_defined(events, gradient)) continue;
    TracePass& pass = *std::prev(after);
    pass.gradients.push_back(&gradient);
    pass.end = std::max(pass.end, gradient.end);
  }
  for (TracePass& pass : passes) {
    std::ranges::stable_sort(pass.gradients,
                             [](const TraceOp* a, const TraceOp* b) { return a->end < b->end; });
  }
}

std::pair<Nanoseconds, Nanoseconds> host_forward(const TracePass& pass) {
  Nanoseconds end = pass.earlier_passes > 0 ? pass.earlier_end : pass.forward.front()->end;
  for (const TraceOp* op : pass.forward) end = std::max(end, op->end);
  return {(pass.frozen_prefix != nullptr ? pass.frozen_prefix : pass.forward.front())->start, end};
}

}  // namespace

std::vector<TracePass> find_passes(const TraceEvents& events, const std::string& where) {
  require_gradients(events, where);
  reject_reentrant_checkpoints(events, where);
  std::vector<TracePass> passes = split(events);
  add_gradients(events, passes);
  if (std::ranges::all_of(passes, [](const TracePass& pass) { return pass.gradients.empty(); })) {
    throw InputError(where + ": no backward pass completes a gradient" + kRecordingHint);
  }
  return passes;
}

std::vector<TraceShape> shapes_of(const TraceEvents& events, const TracePass& pass) {
  std::vector<TraceShape> shapes;
  for (const TraceOp* gradient : pass.gradients) {
    shapes.push_back(events.inputs_of(*gradient).front());
  }
  return shapes;
}

namespace {

constexpr double kMaxLostShare = 0.05;

/// A stream runs in launch order, so work before the first known launch was launched before the
/// recording began.
void add_work(const TraceEvents& events, DeviceTimeline& timeline) {
  Nanoseconds kept = 0;
  Nanoseconds lost = 0;
  for (const TraceWork& work : events.work) {
    if (work.device != timeline.device || work.stream != timeline.stream || work.collective) {
      continue;
    }
    if (const auto launched = launch_of(events, work)) {
      timeline.work.push_back({*launched, work.start, work.end});
      kept += work.end - work.start;
    } else if (!timeline.work.empty()) {
      ++timeline.lost;
      lost += work.end - work.start;
    }
  }
  timeline.lost_share = lost > 0 ? lost / (kept + lost) : 0;
}

void find_missing_kernels(const TraceEvents& events, DeviceTimeline& timeline) {
  std::vector<TimeRange> all;
  for (const TraceWork& work : events.work) all.emplace_back(work.start, work.end);
  const BusyTime device(std::move(all));
  for (std::size_t i = 1; i < timeline.work.size(); ++i) {
    DeviceTimeline::Work& work = timeline.work[i];
    work.missing_before =
        missing_between(device, timeline.work[i - 1].end, work.launched, work.start);
  }
}

}  // namespace

std::optional<DeviceTimeline> device_timeline(const TraceEvents& events, const std::string& where) {
  std::map<std::pair<std::int64_t, std::int64_t>, Nanoseconds> kernel_time;
  for (const TraceWork& work : events.work) {
    if (work.kernel && !work.collective) {
      kernel_time[{work.device, work.stream}] += work.end - work.start;
    }
  }
  if (kernel_time.empty()) return std::nullopt;
  const auto busiest = std::ranges::max_element(
      kernel_time, [](const auto& a, const auto& b) { return a.second < b.second; });
  DeviceTimeline timeline;
  std::tie(timeline.device, timeline.stream) = busiest->first;
  add_work(events, timeline);
  if (timeline.work.empty()) {
    throw InputError(where +
                     ": has kernels but not their launches (cuda_runtime events with the same "
                     "\"correlation\"): record it with both activities, CPU and CUDA");
  }
  if (timeline.lost_share > kMaxLostShare) {
    throw InputError(fmt::format(
        "{}: lacks the launches (cuda_runtime events with the same \"correlation\") of {} of the "
        "{} kernels and copies of its compute stream, {:.1f} % of their time, expected at most "
        "{:.0f} %: record fewer steps (active=...), so that the profiler drops nothing",
        where, timeline.lost, timeline.lost + timeline.work.size(), 100 * timeline.lost_share,
        100 * kMaxLostShare));
  }
  std::ranges::stable_sort(timeline.work,
                           [](const auto& a, const auto& b) { return a.launched < b.launched; });
  find_missing_kernels(events, timeline);
  return timeline;
}

PassTimes host_times(const TracePass& pass) {
  const auto [start, end] = host_forward(pass);
  PassTimes times;
  times.forward = end - start;
  for (const TraceOp* gradient : pass.gradients) times.ready.push_back(gradient->end - pass.start);
  for (const TraceOp* op : pass.forward) times.forward_load.add(op->end - op->start, op);
  for (const auto* list : {&pass.nodes, &pass.gradients}) {
    for (const TraceOp* op : *list) {
      if (op->end - pass.start <= times.backward())
        times.backward_load.add(op->end - op->start, op);
    }
  }
  return times;
}

std::optional<PassTimes> device_times(const TracePass& pass, const DeviceTimeline& timeline) {
  const auto launched_from = [&](Nanoseconds at) {
    return std::lower_bound(
        timeline.work.begin(), timeline.work.end(), at,
        [](const auto& work, Nanoseconds when) { return work.launched < when; });
  };
  const auto [forward_start, forward_end] = host_forward(pass);
  const auto first = launched_from(forward_start);
  const auto first_backward = launched_from(pass.start);
  if (first == timeline.work.end() || first->launched > forward_end ||
      first_backward == timeline.work.end() || first_backward->launched > pass.end) {
    return std::nullopt;
  }
  PassTimes times;
  times.on_device = true;
  for (auto work = first; work != timeline.work.end() && work->launched <= forward_end; ++work) {
    times.forward = std::max(times.forward, work->end - first->start);
    times.forward_load.add(work->end - work->start);
    if (work != first) times.forward_load.missing += work->missing_before;
  }
  auto work = first_backward;
  Nanoseconds ready = 0;
  for (const TraceOp* gradient : pass.gradients) {
    for (; work != timeline.work.end() && work->launched <= gradient->end; ++work) {
      ready = std::max(ready, work->end - first_backward->start);
      times.backward_load.add(work->end - work->start);
      if (work != first_backward) times.backward_load.missing += work->missing_before;
    }
    times.ready.push_back(ready);
  }
  return times;
}

}  // namespace mergewise::detail
