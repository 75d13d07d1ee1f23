// SPDX-License-Identifier: Apache-2.0
// Predicts the iteration time for every cap that gives a distinct plan, and then times the best few
// with the evaluator.
#include "bench/strategies/tuned.hpp"

#include "bench/core/size_list.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/size_search.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace mergewise {
namespace {

constexpr std::size_t kConfirmed = 3;
constexpr double kGridStep = 1.1;

struct Trial {
  Bytes cap = 0;
  Nanoseconds time = 0;
};

/// Returns the end of the bucket that starts at `begin` and is closed once it has reached the cap.
std::size_t end_of_bucket(const TimeModel& model, std::size_t begin, Bytes cap) {
  std::size_t low = begin + 1;
  std::size_t high = model.tensor_count();
  while (low < high) {
    const std::size_t middle = low + (high - low) / 2;
    if (model.bytes(begin, middle) >= cap) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return low;
}

/// The next cap is one byte more than the smallest closed bucket. The last bucket does not count,
/// since it ends at the last tensor whatever the cap.
SizedPlan capped_plan(const TimeModel& model, Bytes cap) {
  SizedPlan sized;
  for (std::size_t begin = 0; begin < model.tensor_count();) {
    const std::size_t end = end_of_bucket(model, begin, cap);
    sized.plan.groups.push_back({begin, end, model.collective(), WhenReady{}});
    if (end < model.tensor_count())
      sized.next_size = std::min(sized.next_size.value_or(kMostBytes), model.bytes(begin, end) + 1);
    begin = end;
  }
  return sized;
}

}  // namespace

MergePlan Tuned::do_plan(const Task& task) const {
  const TimeModel& model = task.model;
  std::size_t tried = 0;
  const auto planner = [&](Bytes cap) {
    ++tried;
    return capped_plan(model, cap);
  };
  const double step = model.tensor_count() > kManyTensors ? kGridStep : 1;
  const std::vector<SizeRange> best = fastest_sizes(model, planner, 0, step, kConfirmed);
  Trial winner;
  for (const SizeRange& caps : best) {
    const Nanoseconds time = task.evaluator.iteration(capped_plan(model, caps.size).plan.ends());
    const bool better = time < winner.time * (1 - task.evaluator.noise());
    if (&caps == &best.front() || better) winner = {caps.size, time};
  }
  const SizedPlan chosen = capped_plan(model, winner.cap);
  MergePlan plan = chosen.plan;
  plan.strategy = id();
  // A cap of one byte gives the buckets of 0, which users would take for no limit.
  plan.tuned.set(kBucketCapMb, roundest_mebibytes(std::max<Bytes>(winner.cap, 1),
                                                  chosen.next_size.value_or(kMostBytes) - 1));
  if (task.decisions != nullptr) {
    const std::string name = fmt::format("the best of {} caps", tried);
    Bytes bucket = 0;
    for (std::size_t next = 1; next < model.tensor_count(); ++next) {
      bucket += model.bytes(next - 1);
      task.decisions->push_back(detail::by_cap(next, bucket, winner.cap, name));
      if (!task.decisions->back().merged) bucket = 0;
    }
  }
  return plan;
}

}  // namespace mergewise
