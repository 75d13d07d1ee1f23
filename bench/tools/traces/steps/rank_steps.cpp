// SPDX-License-Identifier: Apache-2.0
// GPU work belongs to the ProfilerStep that launched it. A step lasts from the end of the previous
// step to its own last work on the main stream, or to the end of a pause after that. On CPUs, a
// step is the ProfilerStep itself.
#include "bench/tools/traces/steps/rank_steps.hpp"

#include "bench/core/median.hpp"
#include "bench/tools/traces/steps/rank_stalls.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>

namespace mergewise::detail {
namespace {

constexpr Nanoseconds kNever = std::numeric_limits<Nanoseconds>::infinity();
constexpr Nanoseconds kGapOfKernels =
    5e3;  // Even kernels that wait for nothing are this far apart.
constexpr auto kLaunchTime = [](const auto* one) { return one->launch->at; };

/// A step, with what the host launched in it.
struct CutStep {
  TracedStep step;
  Nanoseconds begin = 0;  // on the host
  Nanoseconds next = 0;
  std::span<const DeviceWork* const> work{};
  std::vector<Nanoseconds> bucket_launches{};
};

/// Without the profiler's marks, a step begins with DDP's first forward pass after the buckets of
/// the step before. The last one has no known end, and is left out. Without buckets, a step ends
/// with the optimizer's.
std::vector<HostStep> marks_of(const RankActivity& activity, const RankTimeline& timeline) {
  if (!activity.steps.empty()) return activity.steps;
  std::vector<HostStep> marks;
  Nanoseconds begin = activity.forwards.empty() ? 0 : activity.forwards.front();
  for (const Nanoseconds forward : activity.forwards) {
    const auto sent = between(timeline.collectives, begin, forward, kLaunchTime);
    if (std::ranges::none_of(sent, [](const auto* one) { return one->bucket; })) {
      continue;
    }
    marks.push_back({{0, begin, forward}, std::ssize(marks)});
    begin = forward;
  }
  if (!marks.empty()) return marks;
  for (std::size_t i = 1; i < activity.updates.size(); ++i) {
    const Nanoseconds after = marks.empty() ? activity.updates.front().end : marks.back().end;
    const Nanoseconds end = activity.updates[i].end;
    if (between(timeline.collectives, after, end, kLaunchTime).empty()) continue;
    marks.push_back({{0, after, end}, std::ssize(marks)});
  }
  return marks;
}

/// One or more profiler steps that make an optimizer step.
struct JoinedMarks {
  HostStep span;
  Nanoseconds next = 0;  // where the next one begins
  std::size_t count = 0;
};

/// With gradient accumulation, the profiler's step() may follow every micro-batch. An optimizer
/// step ends where gradients have been sent and, if `by_updates`, the optimizer has run.
std::vector<JoinedMarks> joined_marks(const std::vector<HostStep>& marks,
                                      const RankActivity& activity, const RankTimeline& timeline,
                                      bool ddp, bool by_updates) {
  std::vector<JoinedMarks> joined;
  std::size_t first = 0;
  bool sent = false;
  for (std::size_t i = 0; i < marks.size(); ++i) {
    const Nanoseconds next = i + 1 < marks.size() ? marks[i + 1].start : marks[i].end;
    const auto launched = between(timeline.collectives, marks[i].start, next, kLaunchTime);
    sent =
        sent || std::ranges::any_of(launched, [&](const auto* one) { return one->bucket || !ddp; });
    const bool updated =
        !between(activity.updates, marks[i].start, next, std::mem_fn(&HostSpan::start)).empty();
    if (!sent || (by_updates && !updated)) continue;
    joined.push_back({{{marks[i].thread, marks[first].start, marks[i].end}, marks[i].number},
                      next,
                      i + 1 - first});
    first = i + 1;
    sent = false;
  }
  return joined;
}

/// A bucket blocks if compute stands still for most of it, and only then fills the next one.
bool most_buckets_block(const std::vector<TracedCollective>& buckets) {
  std::size_t blocking = 0;
  for (std::size_t i = 0; i + 1 < buckets.size(); ++i) {
    const auto [begin, end] = buckets[i].stall;
    if (end - begin > (buckets[i].end - buckets[i].start) / 2 &&
        end <= buckets[i + 1].ready + 1e3) {
      ++blocking;
    }
  }
  return 2 * blocking >= buckets.size();
}

/// While compute waits for another group, as in tensor parallelism, a bucket does not hold it up.
void trim_bucket_stalls(TracedStep& step) {
  for (TracedCollective& bucket : step.buckets) {
    auto& [begin, end] = bucket.stall;
    for (const TracedCollective& other :
         between(step.others, begin - kGapOfKernels, end, std::mem_fn(&TracedCollective::ready))) {
      if (other.group != bucket.group) begin = std::min(std::max(other.stall.second, begin), end);
    }
  }
}

class StepCutter {
 public:
  StepCutter(const RankActivity& activity, const RankTimeline& timeline);

  /// Nothing where the step gave the device no work. The step begins no earlier than `after`.
  [[nodiscard]] std::optional<CutStep> cut(const HostStep& mark, Nanoseconds next,
                                           Nanoseconds after) const;

 private:
  void add_collectives(CutStep& cut) const;
  void add_busy_times(CutStep& cut) const;
  void add_backward_passes(CutStep& cut) const;
  void add_tensors(CutStep& cut) const;
  void add_tensors_of_last_pass(CutStep& cut) const;
  [[nodiscard]] std::vector<TracedTensor> gradients_from(Nanoseconds begin,
                                                         const CutStep& cut) const;
  [[nodiscard]] Nanoseconds cost_of_tail(const CutStep& cut) const;

  const RankActivity& activity_;
  const RankTimeline& timeline_;
  StallFinder stalls_;
  std::vector<TracedTensor> gradients_;  // by the host's time at which their hooks had run
  std::vector<HostSpan> syncs_;          // of the thread that runs the steps
};

StepCutter::StepCutter(const RankActivity& activity, const RankTimeline& timeline)
    : activity_(activity), timeline_(timeline), stalls_(activity, timeline) {
  for (const HostGradient& gradient : activity.gradients) {
    if (const HostSpan* node = span_around(activity.nodes, {gradient.thread, gradient.start})) {
      gradients_.push_back({gradient.bytes, node->end});
    }
  }
  std::ranges::stable_sort(gradients_,
                           [](const auto& a, const auto& b) { return a.ready < b.ready; });
  for (const HostSpan& sync : activity.syncs) {
    if ((!activity.steps.empty() && sync.thread == activity.steps.front().thread) ||
        (!timeline.main.empty() && sync.thread == timeline.main.front()->launch->thread)) {
      syncs_.push_back(sync);
    }
  }
}

std::optional<CutStep> StepCutter::cut(const HostStep& mark, Nanoseconds next,
                                       Nanoseconds after) const {
  CutStep cut{{}, mark.start, next, between(timeline_.main, mark.start, next, kLaunchTime)};
  TracedStep& step = cut.step;
  step.number = mark.number;
  step.start = mark.start;
  step.end = mark.end;
  if (!timeline_.main_ends.empty()) {
    if (cut.work.empty()) return std::nullopt;
    const auto& ends = timeline_.main_ends;
    const auto later = std::ranges::upper_bound(ends, cut.work.front()->start + 1e3);
    if (later != ends.begin()) step.start = *std::prev(later);
    step.start = std::max(step.start, std::min(after, cut.work.front()->start));
    step.end = cut.work.back()->end;
    // The host always needs a moment to end a step. A longer pause, as for a checkpoint, is this
    // step's.
    if (mark.end - step.end > step.duration() / 10) step.end = mark.end;
  }
  if (step.duration() <= 0) return std::nullopt;
  add_collectives(cut);
  trim_bucket_stalls(step);
  add_busy_times(cut);
  add_backward_passes(cut);
  if (!step.buckets.empty()) {
    add_tensors(cut);
    const Nanoseconds last_launch = std::nextafter(cut.bucket_launches.back(), kNever);
    step.cost =
        cost_of_tail(cut) + stalls_.cost_before_last_bucket(
                                step, between(timeline_.main, cut.begin, last_launch, kLaunchTime));
    step.blocking = most_buckets_block(step.buckets);
  } else if (!step.backward_passes.empty()) {
    add_tensors_of_last_pass(cut);
  }
  return cut;
}

void StepCutter::add_collectives(CutStep& cut) const {
  for (const RankCollective* one :
       between(timeline_.collectives, cut.begin, cut.next, kLaunchTime)) {
    TracedCollective traced = static_cast<const TracedCollective&>(*one);
    traced.ready = timeline_.ready(one->launch->at);
    if (one->correlation < 0) {
      // Gloo's thread waits for the device's gradients, and may note its end only after the step.
      if (one->bucket) traced.end = std::max(std::min(traced.end, cut.step.end), traced.start);
      traced.start = std::clamp(traced.ready, traced.start, traced.end);
    }
    traced.ready = std::min(traced.ready, traced.start);
    stalls_.place_in_graph(*one, traced);
    traced.stall = stalls_.stall_of(*one, traced);
    traced.wire = {traced.start, traced.end};
    traced.own_before = timeline_.compute.within(cut.step.start, traced.ready) +
                        timeline_.occupied.free_within(cut.step.start, traced.ready);
    (one->bucket ? cut.step.buckets : cut.step.others).push_back(std::move(traced));
    if (one->bucket) cut.bucket_launches.push_back(one->launch->at);
  }
}

void StepCutter::add_busy_times(CutStep& cut) const {
  TracedStep& step = cut.step;
  std::vector<TimeRange> sent;
  for (const TracedCollective& bucket : step.buckets) sent.emplace_back(bucket.start, bucket.end);
  for (const auto& [begin, end] : union_of(std::move(sent))) {
    step.busy += end - begin;
    step.exposed += timeline_.compute.free_within(begin, end);
  }
  step.other_busy = timeline_.others.within(step.start, step.end);
  step.other_exposed = timeline_.others_exposed.within(step.start, step.end);
  step.compute = timeline_.compute.outline(step.start, step.end, step.duration() / 2000);
  step.uncovered = difference(timeline_.communication.outline(step.start, step.end, 0),
                              timeline_.compute.outline(step.start, step.end, kGapOfKernels));
  for (const DeviceWork* work : cut.work) step.kernels += work->kernel;
  step.computing = timeline_.compute.within(step.start, step.end);
  step.idle = timeline_.occupied.free_within(step.start, step.end);
  for (const auto& [begin, end] : timeline_.loading.outline(step.start, step.end, 0)) {
    step.loading += timeline_.occupied.free_within(begin, end);
  }
  for (std::size_t i = 1; i < cut.work.size(); ++i) {
    step.missing += missing_between(timeline_.device, cut.work[i - 1]->end, cut.work[i]->launch->at,
                                    cut.work[i]->start);
  }
}

/// A forward pass is compute between autograd's functions. Hooks and losses compute far less there.
void StepCutter::add_backward_passes(CutStep& cut) const {
  std::vector<std::pair<Nanoseconds, TimeRange>> functions;  // with the compute before each
  Nanoseconds before = cut.step.start;
  Nanoseconds longest = 0;
  for (const HostSpan& one :
       between(activity_.functions, cut.begin, cut.next, std::mem_fn(&HostSpan::start))) {
    const TimeRange range{timeline_.ready(one.start), std::max(before, timeline_.ready(one.end))};
    functions.emplace_back(timeline_.compute.within(before, range.first), range);
    longest = std::max(longest, functions.back().first);
    before = range.second;
  }
  std::vector<TimeRange>& passes = cut.step.backward_passes;
  for (const auto& [forward, range] : functions) {
    if (passes.empty() || forward > longest / 20) passes.push_back(range);
    passes.back().second = range.second;
  }
}

/// Returns the step's gradients from `begin` on, with host times. If the trace has no shapes, the
/// sizes come from the copies out of the buckets.
std::vector<TracedTensor> StepCutter::gradients_from(Nanoseconds begin, const CutStep& cut) const {
  const auto found = between(gradients_, begin, cut.next, std::mem_fn(&TracedTensor::ready));
  std::vector<TracedTensor> tensors(found.begin(), found.end());
  std::vector<Bytes> copies;
  for (const DeviceWork* work : cut.work) {
    if (work->bytes > 0 && span_around(activity_.unpacks, *work->launch) != nullptr) {
      copies.push_back(work->bytes);
    }
  }
  const auto has_no_size = [](const TracedTensor& tensor) { return tensor.bytes == 0; };
  if (copies.size() == tensors.size() && std::ranges::all_of(tensors, has_no_size)) {
    for (std::size_t i = 0; i < copies.size(); ++i) tensors[i].bytes = copies[i];
  }
  std::erase_if(tensors, has_no_size);
  return tensors;
}

/// A bucket ends with the tensor in whose hook it was launched.
void StepCutter::add_tensors(CutStep& cut) const {
  constexpr double kTolerance = 0.03;
  TracedStep& step = cut.step;
  const std::vector<Nanoseconds>& launches = cut.bucket_launches;
  // Micro-batches under no_sync() accumulate the same tensors before the last forward pass.
  const auto forwards = between(activity_.forwards, cut.begin, launches.front(), std::identity());
  const Nanoseconds begin = forwards.empty() ? cut.begin : forwards.back();
  const auto functions = between(activity_.functions, begin, kNever, std::mem_fn(&HostSpan::start));
  step.backward_start = timeline_.ready(functions.empty() ? begin : functions.front().start);
  step.forward = step.backward_start - step.start;
  // Lightning steps the profiler between the forward and the backward pass.
  const auto later = between(activity_.forwards, launches.back(), cut.next, std::identity());
  if (forwards.empty() && !later.empty()) step.forward += step.end - timeline_.ready(later.front());
  step.several_passes =
      !between(activity_.forwards, launches.front(), launches.back(), std::identity()).empty();
  std::vector<TracedTensor> tensors = gradients_from(begin, cut);
  bool add_up = true;
  std::size_t taken = 0;
  for (std::size_t i = 0; i < launches.size(); ++i) {
    TracedCollective& bucket = step.buckets[i];
    Bytes sum = 0;
    for (bool closed = false; !closed && taken < tensors.size(); ++taken) {
      TracedTensor& tensor = tensors[taken];
      closed = tensor.ready >= launches[i];
      tensor.ready = closed ? bucket.ready : timeline_.ready(tensor.ready);
      sum += tensor.bytes;
    }
    if (bucket.bytes == 0) bucket.bytes = sum;
    add_up = add_up && sum > 0 &&
             static_cast<double>(std::abs(sum - bucket.bytes)) <=
                 kTolerance * static_cast<double>(bucket.bytes);
    step.bucket_ends.push_back(taken);
  }
  tensors.resize(add_up ? taken : 0);
  step.tensors = std::move(tensors);
}

void StepCutter::add_tensors_of_last_pass(CutStep& cut) const {
  TracedStep& step = cut.step;
  step.backward_start = step.backward_passes.back().first;
  step.forward = step.backward_start - step.start;
  for (const auto& [bytes, on_host] : gradients_from(cut.begin, cut)) {
    const Nanoseconds ready = timeline_.ready(on_host);
    if (ready >= step.backward_start) step.tensors.push_back({bytes, ready});
  }
}

/// Returns the time that waiting for buckets adds after the last gradient. It replays the main
/// stream without those waits, but starts no work before its launch. It stops at the host's
/// next wait for the device, after which the host would be earlier too.
Nanoseconds StepCutter::cost_of_tail(const CutStep& cut) const {
  constexpr Nanoseconds kLongestGap = 1e4;
  constexpr Nanoseconds kUsualGap = 2e3;
  const Nanoseconds launch = std::nextafter(cut.bucket_launches.back(), kNever);
  const Nanoseconds ready = cut.step.buckets.back().ready;
  Nanoseconds sent = ready;
  for (const TracedCollective& bucket : cut.step.buckets) sent = std::max(sent, bucket.end);
  const auto syncs = between(syncs_, launch, cut.next, std::mem_fn(&HostSpan::start));
  const auto sync =
      std::ranges::find_if(syncs, [&](const HostSpan& one) { return one.end > sent; });
  Nanoseconds replayed = ready;
  Nanoseconds traced = ready;
  const Nanoseconds stop = sync == syncs.end() ? cut.next : sync->start;
  for (const DeviceWork* work : between(timeline_.main, launch, stop, kLaunchTime)) {
    const bool waited = traced < sent && sent <= work->start + 1e3;
    const Nanoseconds gap = work->start - std::max(traced, work->launch->at);
    replayed = std::max(replayed, work->launch->at) + (work->end - work->start) +
               (waited ? kUsualGap : std::clamp(gap, 0.0, kLongestGap));
    traced = work->end;
  }
  // Gloo makes the host wait, so the launches that follow would be earlier too.
  const bool host_waits = activity_.collectives.front().correlation < 0;
  if (host_waits || traced <= sent) return sent - ready;
  return std::clamp(traced - replayed, 0.0, sent - ready);
}

/// DDP's first step has other buckets. A recording can begin in the middle of an optimizer step.
void keep_usual(std::vector<CutStep>& cuts) {
  const auto shape = [](const CutStep& cut) {
    return std::pair(cut.step.buckets.size(), cut.step.marks);
  };
  std::map<std::pair<std::size_t, std::size_t>, std::size_t> counts;
  std::pair<std::size_t, std::size_t> usual;
  for (const CutStep& cut : cuts) {
    if (++counts[shape(cut)] >= counts[usual]) usual = shape(cut);
  }
  std::erase_if(cuts, [&](const CutStep& cut) { return shape(cut) != usual; });
}

/// The number of kernels varies with the batch. So a step at an end of the recording is cut off
/// only if launches lack their kernels, or if it lacks collectives too.
void drop_cut_off(const RankActivity& activity, std::vector<CutStep>& cuts) {
  if (cuts.size() < 2) return;
  std::vector<double> work;
  std::vector<double> lost;
  std::vector<double> collectives;
  for (const CutStep& cut : cuts) {
    work.push_back(static_cast<double>(cut.work.size()));
    lost.push_back(
        static_cast<double>(
            between(activity.kernel_launches, cut.begin, cut.next, std::identity()).size()) -
        work.back());
    collectives.push_back(static_cast<double>(cut.step.others.size()));
  }
  const auto is_cut_off = [&](std::size_t i) {
    const double lacking = median(work) - work[i];
    const auto has_as_few = [&](double count) { return count <= collectives[i]; };
    return lacking > 0.03 * median(work) &&
           (lost[i] - median(lost) > lacking / 2 ||
            (work.size() > 2 && std::ranges::count_if(collectives, has_as_few) == 1));
  };
  if (is_cut_off(cuts.size() - 1)) cuts.pop_back();
  if (is_cut_off(0)) cuts.erase(cuts.begin());
}

}  // namespace

void find_steps(const RankActivity& activity, const RankTimeline& timeline, RankTrace& rank) {
  const bool ddp = rank.parallelism == Parallelism::kDdp;
  const StepCutter cutter(activity, timeline);
  const std::vector<HostStep> marks = marks_of(activity, timeline);
  std::vector<JoinedMarks> steps = joined_marks(marks, activity, timeline, ddp, true);
  if (steps.empty()) steps = joined_marks(marks, activity, timeline, ddp, false);
  rank.lacks_micro_batches =
      steps.size() == 1 && marks.size() > 1 && steps[0].span.start == marks[0].start;
  std::vector<CutStep> cuts;
  for (const JoinedMarks& joined : steps) {
    std::optional<CutStep> cut =
        cutter.cut(joined.span, joined.next, cuts.empty() ? -kNever : cuts.back().step.end);
    if (!cut) continue;
    cut->step.marks = joined.count;
    cut->step.first = joined.span.start == marks.front().start;
    cuts.push_back(std::move(*cut));
  }
  keep_usual(cuts);
  drop_cut_off(activity, cuts);
  for (CutStep& cut : cuts) rank.steps.push_back(std::move(cut.step));
}

}  // namespace mergewise::detail
