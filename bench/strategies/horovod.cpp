// SPDX-License-Identifier: Apache-2.0
// A cycle starts one period after the previous cycle, or later if the loop is still busy. It takes
// the tensors that are ready by then, in order. Times count from the start of the backward pass.
// Real Horovod also looks past tensors of another data type, pads tensors to 16 bytes on GPUs, and
// rounds its threshold to 512 bytes per rank of a node. This emulation does none of these.
#include "bench/strategies/horovod.hpp"

#include "bench/plan/timeline.hpp"
#include "bench/strategies/size_search.hpp"

#include <algorithm>
#include <cmath>
#include <map>

namespace mergewise {
namespace {

constexpr Bytes kDefaultFusion = Bytes{128} << 20;
constexpr std::int64_t kDefaultCycle = 1'000'000;
constexpr double kLongestCycle = 3.6e12;  // an hour

/// Returns the first cycle start that is not before `ready`. Cycles start at `start` plus multiples
/// of `cycle`.
Nanoseconds cycle_for(Nanoseconds ready, Nanoseconds start, Nanoseconds cycle) {
  if (ready <= start) return start;
  return std::max(ready, start + std::ceil((ready - start) / cycle) * cycle);
}

Decision next_cycle(std::size_t border, Nanoseconds ready, Nanoseconds cycle_start) {
  return {.border = border,
          .merged = false,
          .left = "ready time of the next tensor",
          .right = "start of the cycle",
          .left_value = ready,
          .right_value = cycle_start,
          .unit = "ns",
          .why = "the next tensor is not ready when the cycle starts"};
}

Decision by_size(std::size_t border, Bytes together, Bytes fusion) {
  const bool fits = together <= fusion;
  return {.border = border,
          .merged = fits,
          .left = "p+q",
          .right = kHorovodFusion,
          .left_value = static_cast<double>(together),
          .right_value = static_cast<double>(fusion),
          .unit = "bytes",
          .why = fits ? "the next tensor is ready when the cycle starts, and fits"
                      : "the next tensor is ready too, but does not fit into the fusion buffer"};
}

MergePlan plan_by_cycles(const TimeModel& model, const Options& complete, Nanoseconds cycle,
                         Decisions* decisions) {
  const Bytes fusion = complete.integer(kHorovodFusion);
  const bool waits = complete.is_word(kHorovodCompletion, "sync");
  const std::size_t count = model.tensor_count();
  MergePlan plan{.strategy = "horovod", .groups = {}, .chunking = {}};
  Nanoseconds start = 0;       // of the cycle
  Nanoseconds sent = 0;        // end of the previous bucket
  Nanoseconds compressed = 0;  // packing and compression of the buckets before the open one
  Nanoseconds busy = 0;        // the time of their collectives
  Nanoseconds lost = 0;        // what compute loses to these
  std::size_t begin = 0;       // of the open bucket
  const auto ready = [&](std::size_t end) {
    const Nanoseconds delayed = busy > 0 ? lost * (1 - std::max(sent - start, 0.0) / busy) : 0;
    return model.ready(end - 1) + compressed + model.before_send(begin, end) + delayed;
  };
  const auto joins = [&](std::size_t next) {
    const Nanoseconds ready_together = ready(next + 1);
    const bool in_time = ready_together <= start;
    const Bytes together = model.bytes(begin, next + 1);
    if (decisions != nullptr) {
      decisions->push_back(in_time ? by_size(next, together, fusion)
                                   : next_cycle(next, ready_together, start));
    }
    return in_time && together <= fusion;
  };
  while (begin < count) {
    start = cycle_for(ready(begin + 1), start, cycle);
    while (begin < count && ready(begin + 1) <= start) {
      std::size_t end = begin + 1;
      while (end < count && joins(end)) ++end;
      plan.groups.push_back({begin, end, model.collective(), NotBefore{start}});
      compressed += model.before_send(begin, end);
      sent = std::max(sent, start) + model.transfer(begin, end);
      busy += model.transfer(begin, end);
      lost += model.delay(begin, end, model.transfer(begin, end));
      begin = end;
    }
    start = std::max(start + cycle, waits ? sent : 0);
  }
  return plan;
}

// Rounds up to four digits, so that a cycle which just reaches a tensor still does.
std::int64_t round_cycle(double cycle) {
  const double unit = std::pow(10.0, std::max(0.0, std::floor(std::log10(cycle)) - 3));
  return std::llround(std::min(std::ceil(cycle / unit) * unit, kLongestCycle));
}

// The step is a sawtooth in the cycle: a longer cycle starts every bucket later, until a cycle
// reaches one more tensor. No tooth is the best for sure, so the search tries close values from a
// ten-thousandth of the backward pass to all of it, and then closer ones around the best.
std::int64_t best_cycle(const TimeModel& model, const Options& complete) {
  constexpr std::size_t kRefined = 8;
  const double step = model.tensor_count() > 2000 ? 1.02 : 1.004;
  // Equal times go to the longer cycle, which costs real Horovod fewer negotiations.
  std::map<std::int64_t, Nanoseconds, std::greater<>> times;
  const auto try_cycles = [&](double low, double high, double factor) {
    for (double wanted = std::max(low, 1.0); wanted < high * factor; wanted *= factor) {
      const auto [tried, is_new] = times.try_emplace(round_cycle(wanted));
      if (!is_new) continue;
      tried->second = predict_iteration(
          model, plan_by_cycles(model, complete, static_cast<double>(tried->first), nullptr));
    }
  };
  const auto fastest_first = [&] {
    std::vector<std::pair<std::int64_t, Nanoseconds>> sorted(times.begin(), times.end());
    std::ranges::stable_sort(sorted, {}, [](const auto& tried) { return tried.second; });
    sorted.resize(std::min(sorted.size(), kRefined));
    return sorted;
  };
  const std::size_t count = model.tensor_count();
  const Nanoseconds backward =
      std::clamp(model.ready(count - 1) + model.before_send(0, count), 1.0, kLongestCycle);
  try_cycles(backward / 1e4, 2 * backward, step);
  try_cycles(kDefaultCycle, kDefaultCycle, step);
  for (const auto& [cycle, time] : fastest_first()) {
    const auto center = static_cast<double>(cycle);
    try_cycles(center / step, center * step, std::pow(step, 0.1));
  }
  return fastest_first().front().first;
}

}  // namespace

std::vector<OptionSpec> Horovod::do_options() const {
  return {{.name = kHorovodFusion,
           .kind = OptionKind::kInteger,
           .summary = "tensors are fused while they have at most this many bytes together",
           .default_value = kDefaultFusion,
           .choices = {}},
          {.name = kHorovodCycle,
           .kind = OptionKind::kInteger,
           .summary = "time from the start of a cycle to that of the next; "
                      "tuned: the cycle with the best prediction",
           .default_value = kDefaultCycle,
           .minimum = 1,
           .maximum = kLongestCycle,
           .choices = {kTuned}},
          {.name = kHorovodCompletion,
           .kind = OptionKind::kWord,
           .summary = "when a cycle ends: sync, when its collectives have finished (CPUs); async, "
                      "when they are enqueued (NCCL); async is the default with `device: cuda` and "
                      "when GPUs are simulated",
           .default_value = std::string("sync"),
           .choices = {"sync", "async"}}};
}

MergePlan Horovod::do_plan(const Task& task) const {
  const bool tunes = task.options.is_word(kHorovodCycle, kTuned);
  const std::int64_t cycle =
      tunes ? best_cycle(task.model, task.options) : task.options.integer(kHorovodCycle);
  MergePlan plan =
      plan_by_cycles(task.model, task.options, static_cast<double>(cycle), task.decisions);
  if (tunes) plan.tuned.set(kHorovodCycle, cycle);
  return plan;
}

}  // namespace mergewise
